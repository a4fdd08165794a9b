package webhook

import (
	"html"
	"regexp"
	"strings"
)

var (
	// markup matches the parts of an HTML page that a browser does not show. The page may be cut
	// off, and HTML allows it to omit the end tag of its head.
	markup = regexp.MustCompile(`(?is)<!--.*?(?:-->|$)|<head\b.*?(?:</head>|<body\b[^>]*>|$)|` +
		`<script\b.*?(?:</script>|$)|<style\b.*?(?:</style>|$)|<[a-z/!?][^>]*>?`)
	lineBreak  = regexp.MustCompile(`(?i)<br\s*/?>`)
	blankLines = regexp.MustCompile(`\s*\n`)
	pageTitle  = regexp.MustCompile(`(?is)<title\b[^>]*>([^<]*)`)
	pageStart  = regexp.MustCompile(`(?i)^\s*<(?:!doctype\s+html|html)[\s>]`)
	pageType   = regexp.MustCompile(`(?i)^(?:text/html|application/xhtml\+xml)`)
)

// isHTML reports whether a response is an HTML page. Error handlers often send one without its
// content type.
func isHTML(contentType, body string) bool {
	return pageType.MatchString(contentType) || pageStart.MatchString(body)
}

// pageText returns the visible text of an HTML page, without blank lines. If there is none, for
// example because the page was cut off in its style sheet, it returns the title.
func pageText(page string) string {
	text := markup.ReplaceAllString(lineBreak.ReplaceAllString(page, "\n"), " ")
	if strings.TrimSpace(text) == "" {
		if title := pageTitle.FindStringSubmatch(page); title != nil {
			text = title[1]
		}
	}
	return html.UnescapeString(blankLines.ReplaceAllString(text, "\n"))
}
