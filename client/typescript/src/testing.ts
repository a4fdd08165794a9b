export { type NodeOptions, startNode, type TestNode } from './testing-node.js'
export {
  NeedsBroker,
  type RecordedJob,
  Recorder,
  type RecorderOptions,
} from './testing-recorder.js'
