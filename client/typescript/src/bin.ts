#!/usr/bin/env node
import { runCommand } from './command.js'

const EXIT_GRACE = 1000

void runCommand(process.argv.slice(2)).then((code) => {
  process.exitCode = code
  // The application may have left a connection pool or a handler that would never end.
  setTimeout(() => process.exit(), EXIT_GRACE).unref()
})
