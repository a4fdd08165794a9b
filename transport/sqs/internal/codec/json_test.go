package codec

import "testing"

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
