// Package manual renders and searches the manual, which is the Markdown of the repository. Every
// node serves it at /docs/, and "triagemq docs" prints it.
//
// Everything is named by its path in the repository, such as docs/jobs/retries.md. Findings and
// errors refer to the manual in that form, so a reference works in a checkout, on a node and on the
// command line. The index, docs/README.md, lists the pages for users. It provides the navigation,
// and a search prefers the pages that it lists.
//
// A Manual is immutable. A Handler reads the manual when it gets its first request, so a node on
// which nobody opens it spends no time or memory on it. Both are safe for concurrent use. Start
// reading at manual.go, and then search.go and handler.go.
package manual
