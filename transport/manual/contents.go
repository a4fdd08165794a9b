package manual

import (
	"github.com/yuin/goldmark/ast"
	tableast "github.com/yuin/goldmark/extension/ast"
)

// chapter is a heading of the index with the pages that its table lists.
type chapter struct {
	title   string
	entries []entry
}

type entry struct {
	label string
	page  *page
}

// readContents returns the chapters of the index, and marks the pages that they list. A table row
// lists the page of its first link, and its last cell is the page's summary.
func readContents(pages map[string]*page) []chapter {
	source := pages[IndexName].source
	var chapters []chapter
	title := ""
	for n := range nodes(parse(source)) {
		if n.Kind() == ast.KindHeading {
			title = plainText(n, source)
		}
		if n.Kind() != tableast.KindTableRow {
			continue
		}
		e := readEntry(n, source, pages)
		if e.page == nil {
			continue
		}
		e.page.listed, e.page.summary = true, plainText(n.LastChild(), source)
		if len(chapters) == 0 || chapters[len(chapters)-1].title != title {
			chapters = append(chapters, chapter{title: title})
		}
		last := &chapters[len(chapters)-1]
		last.entries = append(last.entries, e)
	}
	return chapters
}

// readEntry returns the zero entry if the row has no link, or if its first link is not to a page.
func readEntry(row ast.Node, source []byte, pages map[string]*page) entry {
	for n := range nodes(row) {
		link, isLink := n.(*ast.Link)
		if isLink {
			name, _, _ := linkTarget(IndexName, string(link.Destination))
			return entry{label: plainText(link, source), page: pages[name]}
		}
	}
	return entry{}
}
