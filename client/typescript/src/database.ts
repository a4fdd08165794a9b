// This file runs statements in the application's transaction. It recognizes the connections of
// drivers by their methods, so that the library depends on no driver.

import { NotSent } from './errors.js'

/** `mysql` includes MariaDB. */
export type Dialect = 'postgresql' | 'mysql'

export type SqlValue = string | number | null

/**
 * Runs a statement, and returns a promise of the driver's result. `text` has the placeholders of
 * the dialect, which are `$1` or `?`. `parts` is that text split at its placeholders.
 */
export type RunStatement = (
  text: string,
  values: SqlValue[],
  parts: TemplateStringsArray,
) => PromiseLike<NonNullable<unknown>>

interface PgClient {
  query(text: string, values: SqlValue[]): Promise<unknown>
  escapeIdentifier(name: string): string
}

/** A connection of mysql2 has either promises, or the method promise that wraps it. */
interface MysqlConnection {
  execute(text: string, values: SqlValue[]): unknown
  unprepare(text: string): unknown
  promise?(): MysqlConnection
}

/** A client of pg or a connection of mysql2 that has begun a transaction, or a function. */
export type Transaction = PgClient | MysqlConnection | RunStatement

export interface Database {
  dialect: Dialect
  run(parts: string[], values: SqlValue[]): Promise<unknown>
}

const FUNCTION_ADVICE = 'pass a function that runs a statement and returns a promise of its result'

/** Throws NotSent if a value is a pool, which would run each statement on any connection. */
export function checkNotPool(tx: unknown): void {
  if (!has(tx, 'getConnection') && !(has(tx, 'connect') && 'totalCount' in Object(tx))) return
  throw invalid('is a pool, which is not a transaction. Pass the connection that has begun it.')
}

/** Throws NotSent unless it knows how to run a statement with `tx`. */
export function databaseOf(tx: Transaction, dialect: Dialect | undefined): Database {
  let database: Database
  if (has(tx, 'query') && has(tx, 'escapeIdentifier')) database = ofPg(tx as PgClient)
  else if (has(tx, 'execute') && has(tx, 'unprepare')) database = ofMysql(tx as MysqlConnection)
  // The transactions of Knex and Postgres.js are functions too, but take other parameters.
  else if (typeof tx !== 'function' || has(tx, 'raw') || has(tx, 'unsafe')) {
    throw invalid(`is not a connection of pg or mysql2. For another library, ${FUNCTION_ADVICE}.`)
  } else if (dialect) database = ofFunction(tx, dialect)
  else throw invalid('is a function, so the app needs the option outbox.dialect.')
  if (dialect && dialect !== database.dialect) {
    throw invalid(`is a connection to ${database.dialect}, but outbox.dialect is ${dialect}.`)
  }
  return database
}

function ofPg(client: PgClient): Database {
  const dialect = 'postgresql'
  return { dialect, run: (parts, values) => client.query(textOf(parts, dialect), values) }
}

function ofMysql(given: MysqlConnection): Database {
  const connection = given.promise?.() ?? given
  const dialect = 'mysql'
  async function run(parts: string[], values: SqlValue[]): Promise<void> {
    const text = textOf(parts, dialect)
    // Unlike query, execute sends the values apart from the text. The statement is then released,
    // because each number of rows has its own, and the server has a limit for all its clients.
    await connection.execute(text, values)
    connection.unprepare(text)
  }
  return { dialect, run }
}

function ofFunction(runStatement: RunStatement, dialect: Dialect): Database {
  async function run(parts: string[], values: SqlValue[]): Promise<void> {
    // Awaiting starts a lazy query. Any other query that has not been started would lose the job.
    const template = Object.assign([...parts], { raw: parts })
    const pending = runStatement(textOf(parts, dialect), values, template)
    const result = has(pending, 'then') ? await pending : undefined
    if (result === undefined || has(result, 'execute') || has(result, 'getSQL')) {
      throw invalid(`may not have inserted the job. Roll back, and ${FUNCTION_ADVICE}.`)
    }
  }
  return { dialect, run }
}

function textOf(parts: string[], dialect: Dialect): string {
  return parts.reduce((text, part, n) => `${text}${dialect === 'mysql' ? '?' : `$${n}`}${part}`)
}

function has(value: unknown, method: string): boolean {
  return typeof (value as Record<string, unknown> | null | undefined)?.[method] === 'function'
}

function invalid(problem: string): NotSent {
  return new NotSent(`The option tx ${problem}`, { code: 'invalid' })
}
