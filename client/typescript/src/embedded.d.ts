// build.js resolves these modules.

/** The bundled source of thread.ts. */
declare module 'triagemq:thread' {
  const source: string
  export default source
}

// These are the classes behind amqplib's connect(). The version of amqplib is pinned.
declare module 'amqplib/lib/connection.js' {
  export interface Frame {
    fields?: { replyCode?: number; replyText?: string; serverProperties?: Record<string, unknown> }
  }

  export class Connection {
    constructor(socket: import('node:net').Socket)
    channels: ({ buffer: import('node:stream').Readable } | null)[]
    freeChannels: { set(channel: number): void; clear(channel: number): void }
    releaseChannel(channel: number): void
    heartbeater?: { clear(): void }
    open(fields: object, callback: (error: Error | null) => void): void
    /** Reads one frame of the handshake. */
    step(callback: (error: Error | null, frame: Frame | null) => void): void
    sendHeartbeat(): void
  }
}

declare module 'amqplib/lib/channel_model.js' {
  export const ChannelModel: new (
    connection: import('amqplib/lib/connection.js').Connection,
  ) => import('amqplib').ChannelModel
}
