package bulk

import "iter"

// parts are the data of a request, or the room for it, one behind the other. Pieces begin and end anywhere in them.
type parts [][]byte

func (p parts) size() (bytes int) {
	for _, b := range p {
		bytes += len(b)
	}
	return bytes
}

// take yields the first size bytes, and leaves the rest.
func (p *parts) take(size int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for size > 0 {
			first := (*p)[0]
			n := min(size, len(first))
			if (*p)[0], size = first[n:], size-n; n == len(first) {
				*p = (*p)[1:]
			}
			if !yield(first[:n]) {
				return
			}
		}
	}
}
