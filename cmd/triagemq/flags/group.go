package flags

import "strings"

// Group is a heading in a long list of flags, with the names of the flags below it.
type Group struct {
	Title string
	Names []string // without dashes, in the order in which they are listed
}

// NewGroup returns a group of the flags whose names are separated by spaces.
func NewGroup(title, names string) Group { return Group{Title: title, Names: strings.Fields(names)} }
