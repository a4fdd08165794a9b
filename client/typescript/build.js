// Builds dist/esm and dist/cjs, each with its type declarations. The option --no-types omits those.
//
// The package contains amqplib instead of depending on it, for two reasons. The worker's thread
// starts from a text, so that it still works when an application is bundled into one file. And
// amqplib calls require(), which fails in an application that is bundled as an ES module.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const root = fileURLToPath(new URL('.', import.meta.url))
const dist = join(root, 'dist')
const amqplib = join(root, 'node_modules/amqplib')
const notice = `/*! This file contains amqplib.\n\n${readFileSync(join(amqplib, 'LICENSE-MIT'))}*/`

const common = {
  absWorkingDir: root,
  bundle: true,
  platform: 'node',
  target: 'node20',
  external: ['@opentelemetry/api'],
  alias: { 'amqplib/lib': join(amqplib, 'lib') },
  logLevel: 'warning',
}

/** Provides the bundled source of the worker's thread as the module "triagemq:thread". */
async function embedThread() {
  const entryPoints = ['src/thread.ts']
  const thread = await build({ ...common, entryPoints, format: 'cjs', minify: true, write: false })
  const contents = thread.outputFiles[0].text
  return {
    name: 'embed-thread',
    setup(plugin) {
      plugin.onResolve({ filter: /^triagemq:thread$/ }, ({ path }) => ({ path, namespace: 'text' }))
      plugin.onLoad({ filter: /./, namespace: 'text' }, () => ({ contents, loader: 'text' }))
    },
  }
}

/** Turns each require() of a built-in module into an import. */
const importBuiltins = {
  name: 'import-builtins',
  setup(plugin) {
    plugin.onResolve({ filter: /^node:/ }, ({ path, kind, namespace }) => {
      if (kind !== 'require-call') return { path, external: true }
      return { path, namespace: namespace === 'required' ? 'imported' : 'required' }
    })
    plugin.onLoad({ filter: /./, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = require('${path}').default`,
    }))
    plugin.onLoad({ filter: /./, namespace: 'imported' }, ({ path }) => ({
      contents: `export { default } from '${path}'`,
    }))
  },
}

/** Lets the other entry points import the main one instead of copying it. */
const shareIndex = {
  name: 'share-index',
  setup(plugin) {
    plugin.onResolve({ filter: /^\.\/index\.js$/ }, ({ path }) => ({ path, external: true }))
  },
}

function writeTypes() {
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const outDir = join(dist, 'esm')
  const flags = ['--noEmit', 'false', '--declaration', '--emitDeclarationOnly', '--outDir', outDir]
  execFileSync(process.execPath, [tsc, '-p', root, ...flags], { stdio: 'inherit' })
  cpSync(outDir, join(dist, 'cjs'), { recursive: true })
}

rmSync(dist, { recursive: true, force: true })
if (!process.argv.includes('--no-types')) writeTypes()
const thread = await embedThread()
for (const format of ['esm', 'cjs']) {
  const isModule = format === 'esm'
  const plugins = [thread, shareIndex, ...(isModule ? [importBuiltins] : [])]
  const options = { ...common, format, plugins, outdir: join(dist, format) }
  await build({ ...options, entryPoints: ['src/index.ts'], banner: { js: notice } })
  const others = ['fetch', 'health', 'otel', 'testing', ...(isModule ? ['bin'] : [])]
  const entryPoints = others.map((name) => join(root, `src/${name}.ts`)).filter(existsSync)
  await build({ ...options, entryPoints })
}
writeFileSync(join(dist, 'cjs/package.json'), '{ "type": "commonjs" }\n')
cpSync(join(amqplib, 'LICENSE-MIT'), join(dist, 'LICENSE-amqplib'))
