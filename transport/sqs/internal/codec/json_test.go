package codec

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestEmptyCollectionsAreNeverNull(t *testing.T) {
	type inner struct {
		List []int
	}
	type embedded struct {
		Bytes []byte
	}
	type result struct {
		embedded
		List     []string
		Map      map[string]string
		Optional []string `json:"Optional,omitempty"`
		Struct   inner
		Pointer  *inner
		InList   []inner
		InMap    map[string]inner
		Nested   [][]int
	}
	source := result{Pointer: &inner{}, InList: []inner{{}}, InMap: map[string]inner{"k": {}}, Nested: [][]int{nil}}
	got := string(SchemaOf[result](Flattened).AppendJSON(nil, &source))
	const want = `{"Bytes":"","List":[],"Map":{},"Struct":{"List":[]},"Pointer":{"List":[]},` +
		`"InList":[{"List":[]}],"InMap":{"k":{"List":[]}},"Nested":[[]]}`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func encodedZero[T any]() string { return string(SchemaOf[T](Flattened).AppendJSON(nil, new(T))) }

func TestTheOnlyCollectionOfAResultIsNotNull(t *testing.T) {
	for want, got := range map[string]string{
		`{"Bytes":""}`:          encodedZero[struct{ Bytes []byte }](),
		`{"Map":{}}`:            encodedZero[struct{ Map map[string]string }](),
		`{"Inner":{"List":[]}}`: encodedZero[struct{ Inner struct{ List []int } }](),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestIgnoredNamesAreDistinctAndLimited(t *testing.T) {
	type request struct{ Known int }
	var body, want []string
	for i := range 2 * ignoredMax {
		name := fmt.Sprint("Unknown", i)
		body = append(body, `"`+name+`":1`, `"`+name+`":2`)
		want = append(want, name)
	}
	got, err := SchemaOf[request](Flattened).DecodeJSON([]byte("{"+strings.Join(body, ",")+"}"), new(request))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(got, want[:ignoredMax]) {
		t.Errorf("the ignored names are %v, want %v", got, want[:ignoredMax])
	}
}
