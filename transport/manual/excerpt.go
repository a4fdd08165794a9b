package manual

import "slices"

// An excerpt has up to excerptWords words, of which up to leadingWords precede its first match.
const (
	excerptWords = 40
	leadingWords = 8
)

// Span is a part of an excerpt.
type Span struct {
	Text    string
	Matches bool // the search asked for this word
}

// excerpt returns a part of the passage of a section that matches the terms best.
func (x *searchIndex) excerpt(s *section, terms []string) []Span {
	text := x.bestPassage(s, terms)
	words := wordPattern.FindAllStringIndex(text, -1)
	matches := func(word []int) bool {
		return slices.ContainsFunc(x.words[text[word[0]:word[1]]], func(term string) bool {
			return slices.Contains(terms, term)
		})
	}
	first := max(0, min(slices.IndexFunc(words, matches)-leadingWords, len(words)-excerptWords))
	last := min(first+excerptWords, len(words))

	var spans []Span
	start, end, ending := 0, len(text), ""
	if first > 0 {
		start = words[first][0]
		spans = append(spans, Span{Text: "… "})
	}
	if last < len(words) {
		end, ending = words[last-1][1], " …"
	}
	for _, word := range words[first:last] {
		if matches(word) {
			spans = append(spans, Span{Text: text[start:word[0]]}, Span{Text: text[word[0]:word[1]], Matches: true})
			start = word[1]
		}
	}
	return append(spans, Span{Text: text[start:end] + ending})
}

// bestPassage returns the first of the passages that have the rarest of the terms. It prefers text
// to code.
func (x *searchIndex) bestPassage(s *section, terms []string) string {
	best, bestScore := "", -1.0
	for _, p := range s.passages {
		found := make([]bool, len(terms))
		score := 0.0
		for _, word := range wordPattern.FindAllString(p.text, -1) {
			for _, term := range x.words[word] {
				i := slices.Index(terms, term)
				if i >= 0 && !found[i] {
					found[i] = true
					score += x.rarity(term)
				}
			}
		}
		if p.isCode {
			score *= codeWeight
		}
		if score > bestScore {
			best, bestScore = p.text, score
		}
	}
	return best
}
