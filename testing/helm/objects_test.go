package helm

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// objects holds Kubernetes objects by kind and name, as in "Service/triagemq".
type objects map[string]any

// decode reads a stream of objects, or the list that kubectl prints.
func decode(t *testing.T, text string) objects {
	t.Helper()
	all := objects{}
	for documents := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document any
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		items := []any{document}
		if at(document, "kind") == "List" {
			items = list(document, "items")
		}
		for _, item := range items {
			all[str(item, "kind")+"/"+str(item, "metadata.name")] = item
		}
	}
}

// at returns the value at a path of keys and indexes, such as "spec.ports.0", or nil.
func at(value any, path string) any {
	for step := range strings.SplitSeq(path, ".") {
		switch v := value.(type) {
		case map[string]any:
			value = v[step]
		case []any:
			i, err := strconv.Atoi(step)
			if err != nil || i >= len(v) {
				return nil
			}
			value = v[i]
		default:
			return nil
		}
	}
	return value
}

func str(value any, path string) string {
	found := at(value, path)
	if found == nil {
		return ""
	}
	return fmt.Sprint(found)
}

func list(value any, path string) []any {
	found, _ := at(value, path).([]any)
	return found
}

func fields(value any, path string) map[string]any {
	found, _ := at(value, path).(map[string]any)
	return found
}

// column returns one field of each item of a list, separated by spaces.
func column(items []any, path string) string {
	var found []string
	for _, item := range items {
		found = append(found, str(item, path))
	}
	return strings.Join(found, " ")
}

// canonical formats a value as YAML with sorted keys.
func canonical(t *testing.T, value any) string {
	t.Helper()
	text, err := yaml.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func parseYAML(t *testing.T, text string) (value any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}
