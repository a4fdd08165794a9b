import type { QueueFacts } from './connection.js'
import type { PreparedJob } from './definition.js'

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
