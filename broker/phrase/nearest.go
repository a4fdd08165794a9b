package phrase

import "strings"

// Nearest returns the known name that a misspelled one most probably stands for, or "". It ignores
// case, and allows one edit for a short name and two for a longer one. Of equally near names, it
// returns the first in alphabetical order.
func Nearest(name string, known []string) (nearest string) {
	const bytesPerEdit, editsMax = 3, 2
	name = strings.ToLower(name)
	allowed := min(len(name)/bytesPerEdit, editsMax)
	for _, candidate := range known {
		lower := strings.ToLower(candidate)
		if !isWithin(name, lower, allowed) {
			continue
		}
		for allowed > 0 && isWithin(name, lower, allowed-1) {
			allowed--
			nearest = ""
		}
		if nearest == "" || candidate < nearest {
			nearest = candidate
		}
	}
	return nearest
}

// isWithin reports whether a number of edits can turn a into b. An edit inserts, deletes or
// replaces a byte, or swaps two adjacent bytes. For most pairs it takes only a few steps.
func isWithin(a, b string, edits int) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if a == "" || b == "" {
		return len(a)+len(b) <= edits
	}
	if edits == 0 {
		return false
	}
	isSwap := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]
	if isSwap && isWithin(a[2:], b[2:], edits-1) {
		return true
	}
	return isWithin(a[1:], b[1:], edits-1) || isWithin(a[1:], b, edits-1) || isWithin(a, b[1:], edits-1)
}
