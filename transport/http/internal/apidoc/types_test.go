package apidoc

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const sampleSource = `package schema

// Sample is an example with a Count.
type Sample struct {
	Count int64 'json:"count" api:"null"' // the number of things
	// Owner is who made it.
	Owner *Person 'json:"owner,omitempty"'
	*Person
	Either any 'json:"either" type:"string|[]int"' // of the sample
}

// Person has a name.
type Person struct {
	Name string 'json:"name"'
}
`

func loadSample(t *testing.T, descriptions map[string]map[string]string) *typeSet {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "sample.go"), []byte(strings.ReplaceAll(sampleSource, "'", "`")), 0o644); err != nil {
		t.Fatal(err)
	}
	types, err := loadTypes(dir, descriptions)
	if err != nil {
		t.Fatal(err)
	}
	return types
}

func TestSchemaOfAStruct(t *testing.T) {
	types := loadSample(t, map[string]map[string]string{"Person": {"name": "The name."}})
	types.parse("Sample")
	got := strings.Join(strings.Fields(string(encodeJSON((&generator{types: types}).schemas()))), " ")
	for _, want := range []string{
		"\"description\": \"An example with a `count`.\", \"type\": \"object\", \"required\": [\"count\",\"either\"]",
		`"count": {"type": "integer", "format": "int64", "nullable": true, "description": "The number of things."}`,
		`"owner": {"allOf": [{"$ref": "#/components/schemas/Person"}], "description": "Who made it."}, "name": {`,
		`"either": {"anyOf": [{"type": "string"}, {"type": "array", "items": {"type": "integer", "format": "int64"}}]`,
		"The `either` of the sample.",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the schemas are %s, want %s in them", got, want)
		}
	}
	if types.faults != nil {
		t.Errorf("unexpected faults: %v", types.faults)
	}
}

func TestUndescribedFieldsAreFaults(t *testing.T) {
	types := loadSample(t, map[string]map[string]string{"Sample": {"gone": "A removed field."}})
	types.parse("Sample|Missing")
	err := errors.Join(types.faults...)
	for _, want := range []string{
		"the field Person.Name of package schema has no comment",
		"fields.yaml describes Sample.gone, which does not exist",
		"package schema has no struct Missing",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q in it", err, want)
		}
	}
}
