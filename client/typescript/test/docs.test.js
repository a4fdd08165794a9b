import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))

// A block may use these names without repeating their imports.
const context = `
declare const App: typeof import('triagemq').App
declare const defineJob: typeof import('triagemq').defineJob
declare const app: typeof import('./jobs.js').app
declare const sendInvoice: typeof import('./jobs.js').sendInvoice
declare function getToken(): Promise<string>
declare function download(): Promise<void>
declare function importPage(page: number): Promise<void>`

test('the TypeScript blocks of the manual have correct types', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'triagemq-docs-'))
  t.after(() => rmSync(dir, { recursive: true }))
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(root, join(dir, 'node_modules/triagemq'))
  symlinkSync(join(root, 'node_modules/@types'), join(dir, 'node_modules/@types'))
  const compilerOptions = { strict: true, noEmit: true, module: 'nodenext', types: ['node'] }
  writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(dir, 'context.d.ts'), context)

  for (const page of ['README.md', '../../docs/clients/typescript.md']) {
    const text = readFileSync(join(root, page), 'utf8')
    const blocks = [...text.matchAll(/^```ts\n(?:\/\/ (\S+\.ts)\n)?(.*?)^```$/gms)]
    assert.notEqual(blocks.length, 0, page)
    for (const { 1: name, 2: code, index } of blocks) {
      const line = text.slice(0, index).split('\n').length
      writeFileSync(join(dir, name ?? `${basename(page)}-${line}.ts`), `${code}export {}`)
    }
  }

  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const { status, stdout, stderr } = spawnSync(process.execPath, [tsc], { cwd: dir })
  assert.equal(status, 0, `${stdout}${stderr}`)
})
