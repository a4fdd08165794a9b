// This file opens the socket and logs in. It uses amqplib's classes instead of its connect(), which
// hides the socket and drops the reason why a node refuses to open a virtual host.
import net from 'node:net'
import tls from 'node:tls'
import type { ChannelModel as Model } from 'amqplib'
import { ChannelModel } from 'amqplib/lib/channel_model.js'
import { Connection as Protocol } from 'amqplib/lib/connection.js'
import { Refused } from './errors.js'
import type { TlsOptions } from './settings.js'
import { tlsOptionsOf } from './tls.js'
import type { Endpoint } from './urls.js'

/** A URL can only shorten this, because a longer interval would make a working node seem silent. */
const HEARTBEAT_SECONDS_MAX = 5
const SILENT_SECONDS_MAX = 10
const ACCESS_REFUSED = 403
const NOT_ALLOWED = 530

const clientProperties = {
  product: 'triagemq-typescript',
  platform: `Node.js ${process.version}`,
  capabilities: {
    authentication_failure_close: true,
    'basic.nack': true,
    'connection.blocked': true,
    consumer_cancel_notify: true,
    publisher_confirms: true,
    'triagemq.job_headers': true,
    'triagemq.nack_reason': true,
  },
}

/** Opens a socket that does not keep the process alive. */
export function openSocket(endpoint: Endpoint, options?: TlsOptions): net.Socket {
  const { host, port, secure } = endpoint
  const socket = secure
    ? tls.connect({ ...tlsOptionsOf(endpoint, options), host, port })
    : net.connect({ host, port })
  coalesceWrites(socket)
  return socket.setNoDelay(true).unref()
}

/** Joins the frames that amqplib writes one by one, each of which would cost a system call. */
function coalesceWrites(socket: net.Socket): void {
  const write = socket.write.bind(socket)
  const uncork = () => socket.uncork()
  socket.write = (frame: Uint8Array) => {
    if (socket.writableCorked === 0) {
      socket.cork()
      process.nextTick(uncork)
    }
    return write(frame)
  }
}

/** Returns the SASL mechanism and response for a login. */
export function saslOf({ login, parameters }: Endpoint, token?: string, options?: TlsOptions) {
  const hasOnlyCertificate = !token && !login && options?.cert
  const mechanism = parameters.auth_mechanism ?? (hasOnlyCertificate ? 'external' : 'plain')
  if (mechanism === 'external') return { mechanism: 'EXTERNAL', response: Buffer.alloc(0) }
  const user = login?.user ?? (token ? '' : 'guest')
  const password = token ?? login?.password ?? 'guest'
  return { mechanism: 'PLAIN', response: Buffer.from(`\0${user}\0${password}`) }
}

/** Returns the heartbeat interval in seconds. */
export function heartbeatOf({ parameters }: Endpoint): number {
  return Math.min(Number(parameters.heartbeat ?? HEARTBEAT_SECONDS_MAX), HEARTBEAT_SECONDS_MAX)
}

/** Logs in. `onServer` gets the server's properties even if the login fails. */
export function handshake(
  socket: net.Socket,
  login: { virtualHost: string; heartbeat: number; mechanism: string; response: Buffer },
  onServer: (properties: Record<string, unknown>) => void,
): Promise<Model> {
  return new Promise((resolve, reject) => {
    const protocol = new Protocol(socket)
    const step = protocol.step.bind(protocol)
    protocol.step = (next) =>
      step((error, frame) => {
        const { replyCode, replyText = '', serverProperties } = frame?.fields ?? {}
        if (serverProperties) onServer(serverProperties)
        if (replyCode === undefined) return next(error, frame)
        const isRefusal = replyCode === ACCESS_REFUSED || replyCode === NOT_ALLOWED
        reject(isRefusal ? new Refused(replyText, { code: 'login' }) : new Error(replyText))
      })
    const tuning = { channelMax: 0, frameMax: 131_072 }
    const unused = { locale: 'en_US', capabilities: '', insist: 0 }
    protocol.open({ ...login, ...tuning, ...unused, clientProperties }, (error) => {
      if (error) return reject(error)
      keepAlive(socket, protocol, login.heartbeat)
      delayChannelReuse(protocol)
      resolve(new ChannelModel(protocol).on('error', () => {})) // The event "close" follows.
    })
  })
}

/**
 * Keeps the number of a closed channel in use until its last frames are written. Otherwise a new
 * channel's first frame could overtake the rest of a refused message, and the node would drop it.
 */
function delayChannelReuse(protocol: Protocol): void {
  const release = protocol.releaseChannel.bind(protocol)
  protocol.releaseChannel = (channel) => {
    protocol.channels[channel]?.buffer.once('end', () => protocol.freeChannels.clear(channel))
    release(channel)
    protocol.freeChannels.set(channel)
  }
}

/** Replaces amqplib's heartbeats, which keep the process alive and notice silence too late. */
function keepAlive(socket: net.Socket, protocol: Protocol, heartbeatSeconds: number): void {
  protocol.heartbeater?.clear()
  let bytesRead = socket.bytesRead
  let silentSeconds = 0
  let lastTick = performance.now()
  const timer = setInterval(() => {
    const pausedSeconds = (performance.now() - lastTick) / 1000
    lastTick = performance.now()
    silentSeconds = socket.bytesRead === bytesRead ? silentSeconds + 1 : 0
    bytesRead = socket.bytesRead
    if (silentSeconds >= SILENT_SECONDS_MAX) {
      socket.destroy(new Error(`The node has been silent for ${silentSeconds} seconds.`))
    } else if (pausedSeconds > 2 * heartbeatSeconds) {
      // The node has given up by now, but its reset may never arrive after a suspension.
      socket.destroy(new Error(`This process was paused for ${Math.round(pausedSeconds)} seconds.`))
    } else if (socket.writable && socket.writableLength === 0) {
      protocol.sendHeartbeat()
    }
  }, 1000).unref()
  socket.once('close', () => clearInterval(timer))
}
