package manual

import (
	"fmt"
	"iter"
	"strings"
	"sync"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// markdown returns the parser and the renderer, which omits raw HTML. Tables are aligned with
// attributes, because the content security policy forbids inline styles.
var markdown = sync.OnceValue(func() goldmark.Markdown {
	tables := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	return goldmark.New(goldmark.WithExtensions(tables, extension.TaskList))
})

func parse(source []byte) ast.Node { return markdown().Parser().Parse(text.NewReader(source)) }

// nodes yields a node and its descendants, in the order of the source.
func nodes(root ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		_ = ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
			if entering && !yield(n) {
				return ast.WalkStop, nil
			}
			return ast.WalkContinue, nil
		})
	}
}

// plainText returns the text of a node without its markup. Table cells are separated by " · ".
func plainText(root ast.Node, source []byte) string {
	var b strings.Builder
	for n := range nodes(root) {
		switch n := n.(type) {
		case *ast.Text:
			b.Write(textValue(n, source))
			if n.SoftLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.AutoLink:
			b.Write(n.Label(source))
		case *ast.FencedCodeBlock, *ast.CodeBlock:
			b.Write(n.Lines().Value(source))
		default:
			if isTableCell(n) && n.HasChildren() && b.Len() > 0 {
				b.WriteString(" · ")
			}
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// textValue resolves the backslash escapes and the entities of a text that is not code.
func textValue(n *ast.Text, source []byte) []byte {
	if n.IsRaw() {
		return n.Value(source)
	}
	return util.ResolveEntityNames(util.UnescapePunctuations(n.Value(source)))
}

// anchorSet holds the anchors that a page has so far.
type anchorSet map[string]bool

// add returns the anchor of the next heading as GitHub generates it, so that one link works in the
// repository and on a node. It is in lower case, has no punctuation, has hyphens for spaces, and
// ends with a number if the heading repeats.
func (s anchorSet) add(heading string) string {
	first := strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
	anchor := first
	for n := 1; s[anchor]; n++ {
		anchor = fmt.Sprintf("%s-%d", first, n)
	}
	s[anchor] = true
	return anchor
}
