// Package page serves the web UI. The UI consists of static files, and calls the management API of
// the node that served it.
//
// The entry point is static/main.js. There is no build step, because bundle.go combines the modules
// into one script at the first request. The libraries are in static/vendor. Preact with htm updates
// only the parts of the DOM that have changed, so the focus, a selection and typed text survive the
// refresh every five seconds. uPlot draws the charts.
//
// A Handler is immutable and safe for concurrent use.
package page

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"iter"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed static
var static embed.FS

// contentSecurityPolicy lets the web UI load resources only from its own origin, and forbids
// framing it.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// chartLibrary is not part of the bundle. It initializes Intl when it is loaded, which would delay
// the first paint, so components/plot.js loads it afterwards.
const chartLibrary = "vendor/uplot.js"

// stylesheets are served together as style.css, in this order.
var stylesheets = []string{"vendor/uplot.css", "style.css", "charts.css", "scheduling.css", "findings.css", "jobs.css", "batches.css"}

// isModule reports whether a static file belongs in the bundle.
func isModule(name string) bool {
	return path.Ext(name) == ".js" && name != Prober && name != chartLibrary
}

// Handler serves the web UI at "/", and its files below "/page/".
type Handler struct {
	// These functions list the addresses of the cluster's nodes, as host:port. httpsAddrs may be
	// nil.
	httpAddrs, httpsAddrs func() []string
}

// assets holds the files of the web UI as they are served. It never changes.
type assets struct {
	files map[string]file
	index file
}

type file struct {
	contentType    string
	plain, gzipped []byte
}

// Option configures a Handler.
type Option func(*Handler)

// New returns the handler of the web UI. httpAddrs lists the HTTP addresses of the cluster's nodes.
func New(httpAddrs func() []string, options ...Option) *Handler {
	h := &Handler{httpAddrs: httpAddrs}
	for _, option := range options {
		option(h)
	}
	return h
}

// FilesPath returns the path of the stylesheet and the icon below the port's root, with a final
// slash.
func FilesPath() string { return "page/" + filesVersion() + "/" }

// filesVersion returns a hash of all files. It is part of their URLs, so browsers can cache them
// indefinitely.
var filesVersion = sync.OnceValue(func() string {
	digest := sha256.New()
	for name, text := range staticFiles() {
		fmt.Fprintf(digest, "%s %d\n%s", name, len(text), text)
	}
	return hex.EncodeToString(digest.Sum(nil)[:6])
})

// loadAssets bundles and compresses the static files. That would double the CPU time of a node's
// start, so it waits for the first request, and all handlers of a process share the result.
var loadAssets = sync.OnceValue(func() assets {
	a := assets{files: map[string]file{}}
	modules := map[string]string{}
	for name, text := range staticFiles() {
		if isModule(name) {
			modules[name] = text
		} else {
			a.files[name] = newFile(name, text)
		}
	}
	a.files["page.js"] = newFile("page.js", bundle(modules, "main.js"))
	var styles strings.Builder
	for _, name := range stylesheets {
		fmt.Fprintf(&styles, "/* %s */\n%s\n", name, a.files[name].plain)
		delete(a.files, name)
	}
	a.files["style.css"] = newFile("style.css", styles.String())
	a.index = newFile("index.html", strings.ReplaceAll(string(a.files["index.html"].plain), "VERSION", filesVersion()))
	delete(a.files, "index.html")
	return a
})

// staticFiles yields the path below static/ and the content of each file, in lexical order.
func staticFiles() iter.Seq2[string, string] {
	return func(yield func(name, text string) bool) {
		_ = fs.WalkDir(static, "static", func(name string, d fs.DirEntry, _ error) error {
			if d.IsDir() {
				return nil
			}
			text, _ := static.ReadFile(name) // Reading an embedded file cannot fail.
			if !yield(strings.TrimPrefix(name, "static/"), string(text)) {
				return fs.SkipAll
			}
			return nil
		})
	}
}

// contentTypes maps file extensions to content types. Package mime is not used, because its table
// differs from one machine to another.
var contentTypes = map[string]string{".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml", "": "text/plain; charset=utf-8", ".md": "text/plain; charset=utf-8"}

func newFile(name, text string) file {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = z.Write([]byte(text)) // Writing to a buffer cannot fail.
	_ = z.Close()
	return file{contentType: contentTypes[path.Ext(name)], plain: []byte(text), gzipped: zipped.Bytes()}
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Content-Security-Policy", contentSecurityPolicy)
	if r.URL.Path == "/" {
		h.serveIndex(w, r)
		return
	}
	version, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/page/"), "/")
	f, exists := loadAssets().files[name]
	if !exists {
		http.NotFound(w, r)
		return
	}
	switch {
	case name == Prober:
		h.serveProber(w, r, &f)
		return
	case version == filesVersion():
		header.Set("Cache-Control", "public, max-age=31536000, immutable")
	// During an upgrade behind a load balancer, the index may come from a node with other files.
	default:
		header.Set("Cache-Control", "no-store")
	}
	f.serve(w, r)
}

// serveIndex serves the HTML page, or a one-line hint to clients that do not accept HTML.
func (h *Handler) serveIndex(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Add("Vary", "Accept")
	if !strings.Contains(r.Header.Get("Accept"), "text/html") {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, "TriageMQ. Open this address in a browser for the web UI, or /docs/ for the manual. Programs can use /api/overview, /healthz, /readyz and /metrics.")
		return
	}
	index := loadAssets().index
	index.serve(w, r)
}

func (f *file) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", f.contentType)
	w.Header().Add("Vary", "Accept-Encoding")
	text := f.plain
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		text = f.gzipped
	}
	w.Header().Set("Content-Length", fmt.Sprint(len(text)))
	_, _ = w.Write(text) // An error means that the client has gone.
}
