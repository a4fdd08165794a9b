package apidoc

import (
	"bytes"
	"embed"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"
)

//go:embed *.yaml routes/*.yaml
var textFiles embed.FS

// apiTexts is the content of api.yaml and fields.yaml.
type apiTexts struct {
	Description     string
	Groups          []string // the names of the files in routes/, in the order of the reference
	Roles           map[string]string
	Statuses        map[int]string
	Parameters      map[string]string
	RabbitMQObjects []string `yaml:"rabbitmq_objects"`
	// Fields has descriptions by type and JSON name, which take the place of doc comments.
	Fields map[string]map[string]string

	groups []*groupTexts
}

// groupTexts is the content of a file in routes/.
type groupTexts struct {
	Title       string
	Description string
	Parameters  map[string]string // shared by its entries; the key of a path's parameter is in braces
	Operations  []*entry
}

// entry describes one or more routes that differ only in what their paths select.
type entry struct {
	Summary     string
	Description string
	Routes      []string // each is "METHOD PATH OPERATION-ID"
	Body        string   // a type of package schema
	// Responses has the type of the body for each status. It is written as in Go, with "|" between
	// alternatives. It can also be a media type, or empty.
	Responses  map[int]string
	Page       string         // the type of a page, if that is not a plain schema.Page
	Errors     map[int]string // in addition to those that follow from the route
	Required   []string       // query parameters
	Parameters map[string]string
	Headers    map[string]string // of the request

	operations []operation
}

func loadTexts() (*apiTexts, error) {
	texts := &apiTexts{}
	for _, name := range []string{"api.yaml", "fields.yaml"} {
		if err := decodeYAML(name, texts); err != nil {
			return nil, err
		}
	}
	for _, name := range texts.Groups {
		group := &groupTexts{}
		if err := decodeYAML("routes/"+name+".yaml", group); err != nil {
			return nil, err
		}
		texts.groups = append(texts.groups, group)
	}
	return texts, nil
}

func decodeYAML(name string, into any) error {
	text, err := textFiles.ReadFile(name)
	if err != nil {
		return err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func sortedKeys[K int | string, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
