import type { QueueFacts } from './connection.js'
import type { PreparedJob } from './definition.js'
import { NotSent } from './errors.js'
import { exceedsBytes } from './json.js'
import type { QueueSettings } from './queue.js'

const MAX_BODY_BYTES = 16 << 20

/** Describes a queue that has been created with some settings. */
export function factsOf({ arguments: given }: QueueSettings): QueueFacts {
  const key_header = 'x-key-from' in given ? 'x-job-key' : ''
  return { key_header, priority_max: 255, delivery_limit: -1, ordered: 'x-key-ordered' in given }
}

/** Throws NotSent for what the broker would refuse, as far as that is known without asking it. */
export function checkOffline(job: PreparedJob, settings: QueueSettings | undefined): void {
  let problem = settings && findIneffectiveOption(job, factsOf(settings))
  if (exceedsBytes(job.body, MAX_BODY_BYTES)) problem = 'The arguments are larger than 16 MiB.'
  if (problem) throw new NotSent(`Cannot send ${job.name}: ${problem}`, { code: 'invalid' })
}

/** Reports whether a job has an option whose effect depends on the settings of its queue. */
export function dependsOnQueue(job: PreparedJob): boolean {
  return job.key !== undefined || job.priority > 0 || 'x-after-batch' in job.headers
}

/** Explains why an option of a job would have no effect in its queue, if that is so. */
export function findIneffectiveOption(job: PreparedJob, facts: QueueFacts): string | undefined {
  const { queue, key, priority, headers } = job
  if (key !== undefined && !facts.key_header) {
    return (
      `Queue ${queue} has no keys. Create it with app.queue('${queue}', { keys: true }), or run: ` +
      `triagemq queue set ${queue} --key-from header:x-job-key`
    )
  }
  if (key !== undefined && (headers[facts.key_header] ?? key) !== key) {
    return `The key differs from the header ${facts.key_header}, which carries it in ${queue}.`
  }
  if (priority > facts.priority_max) {
    return `The priority is ${priority}, but the highest in ${queue} is ${facts.priority_max}.`
  }
  if ('x-after-batch' in headers && facts.ordered) {
    return `Queue ${queue} keeps its jobs in order, so a job cannot wait for a batch in it.`
  }
  return undefined
}

/** Puts a job's key into the header from which its queue reads it. */
export function withKeyHeader(job: PreparedJob, facts: QueueFacts): PreparedJob {
  if (job.key === undefined) return job
  return { ...job, headers: { ...job.headers, [facts.key_header]: job.key } }
}
