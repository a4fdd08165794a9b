package store

import (
	"strconv"
	"strings"
)

// Text returns an ID as users see it, such as "603-21". The header x-moved stores IDs in this form,
// so it must never change.
func (id ID) Text() string {
	return strconv.FormatUint(id.Index, 10) + "-" + strconv.FormatUint(uint64(id.Ordinal), 10)
}

// ParseID reverses ID.Text. It returns the zero ID for any other text.
func ParseID(text string) ID {
	first, second, _ := strings.Cut(text, "-")
	index, indexErr := strconv.ParseUint(first, 10, 64)
	ordinal, ordinalErr := strconv.ParseUint(second, 10, 32)
	if indexErr != nil || ordinalErr != nil {
		return ID{}
	}
	return ID{Index: index, Ordinal: uint32(ordinal)}
}
