// This file inserts jobs into the outbox table, from which the relay sends them after the commit.

import type { Database, Dialect, SqlValue, Transaction } from './database.js'
import type { PreparedJob } from './definition.js'
import { NotSent } from './errors.js'
import { checkOptions, type Rule, type Rules } from './options.js'

export interface OutboxOptions {
  /** The table's name, optionally after a schema and a dot. The default is `triagemq_outbox`. */
  table?: string
  /** The kind of database. It is needed only if `tx` is a function. */
  dialect?: Dialect
}

export interface TransactionOptions {
  /** Inserts the job into the outbox table, so that it runs only if this transaction commits. */
  tx?: Transaction
}

const EVENTS = 'amq.topic'
const COLUMNS = 'queue, type, body, message_id, priority, job_key, expiry_ms, headers'
const TABLE_NAME = /^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,55}$/
// These limits keep a statement well below those of the databases.
const MAX_STATEMENT_ROWS = 500
const MAX_STATEMENT_CHARACTERS = 1 << 20

const rules: Rules<OutboxOptions> = {
  table: {
    expected: 'up to 56 lowercase letters, digits and underscores, optionally after a schema',
    accepts: (value) => typeof value === 'string' && TABLE_NAME.test(value),
  },
  dialect: {
    expected: '"postgresql" or "mysql"',
    accepts: (value) => value === 'postgresql' || value === 'mysql',
  },
}

export const outboxRule: Rule = {
  expected: 'an object',
  accepts(value) {
    checkOptions(value, rules, 'the outbox')
    return true
  },
}

/** Returns the values of a job's columns, or throws NotSent if the table cannot hold it. */
export function rowOf(job: PreparedJob): SqlValue[] {
  const { queue = EVENTS, name, body, id, priority, key = null, expiry = null } = job
  const invalid = (problem: string) =>
    new NotSent(`Cannot send ${name} in a transaction: ${problem}`, { code: 'invalid' })
  if (job.queue === EVENTS) throw invalid(`No queue can have the name ${EVENTS}.`)
  const headers = Object.entries(job.headers)
  for (const [header, value] of headers) {
    if (typeof value === 'string' || typeof value === 'boolean') continue
    if (Number.isSafeInteger(value)) continue
    throw invalid(`The header ${header} must be a string, an integer or a boolean.`)
  }
  const encoded = headers.length > 0 ? JSON.stringify(job.headers) : null
  return [queue, name, body, id, priority, key, expiry, encoded]
}

interface Statement {
  rows: SqlValue[][]
  characters: number
  done: Promise<unknown>
}

/**
 * Inserts the rows of one call in order. Rows that arrive during a statement share the next one.
 * No statement follows a failed one, because MySQL may have rolled back and would then commit it.
 */
export class OutboxWriter {
  readonly #database: Database
  readonly #table: string
  #last: Promise<unknown> = Promise.resolve()
  /** The newest statement, until it starts. */
  #open: Statement | undefined

  constructor(database: Database, table = 'triagemq_outbox') {
    const quote = database.dialect === 'mysql' ? '`' : '"'
    this.#database = database
    this.#table = table.replace(/\w+/g, `${quote}$&${quote}`)
  }

  async insert(row: SqlValue[]): Promise<void> {
    const characters = row.reduce((sum: number, value) => sum + String(value).length, 0)
    let statement = this.#open
    const isFull = statement?.rows.length === MAX_STATEMENT_ROWS
    if (!statement || isFull || statement.characters + characters > MAX_STATEMENT_CHARACTERS) {
      statement = this.#addStatement()
    }
    statement.rows.push(row)
    statement.characters += characters
    await statement.done
  }

  #addStatement(): Statement {
    this.#last = this.#last.then(() => this.#run(statement))
    const statement: Statement = { rows: [], characters: 0, done: this.#last }
    this.#open = statement
    return statement
  }

  #run(statement: Statement): Promise<unknown> {
    if (this.#open === statement) this.#open = undefined
    const tuples = statement.rows.map((row) => `(${row.map(() => '?').join(', ')})`)
    const text = `INSERT INTO ${this.#table} (${COLUMNS}) VALUES ${tuples.join(', ')}`
    return this.#database.run(text.split('?'), statement.rows.flat())
  }
}
