package http

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/transport/http/schema"
)

// reportParam makes an import answer with its report. RabbitMQ's clients expect an empty response.
var reportParam = boolParam("report")

// warningsMax limits the warnings of one import.
const warningsMax = 100

// sectionKeys returns the keys of all sections, in the order of a report.
func sectionKeys() (keys []string) {
	for _, s := range sectionsBy(reportOrder) {
		keys = append(keys, s.key)
	}
	return keys
}

// exportKeys lists the other top-level keys that TriageMQ and RabbitMQ write into an export.
var exportKeys = []string{
	"rabbit_version", "rabbitmq_version", "product_name", "product_version", "rabbitmq_definition_format",
	"original_cluster_name", "original_vhost_name", "explanation", "metadata", "description", "limits",
}

// importReport says what an import did. An unknown key is a warning and not an error, because
// later versions of RabbitMQ may export keys that this version does not know.
type importReport struct {
	imported  map[string]int // by section
	existing  map[string]int // queues and exchanges that were left as they are, by section
	warnings  []string
	seenKeys  map[[2]string]bool // the sections and unknown keys that have a warning
	truncated bool               // There were more than warningsMax warnings.
	risksLoss bool               // A warning concerns a loss of messages.
}

func newImportReport() importReport {
	return importReport{imported: map[string]int{}, existing: map[string]int{}, seenKeys: map[[2]string]bool{}}
}

func (r *importReport) warn(format string, args ...any) {
	switch {
	case len(r.warnings) < warningsMax:
		r.warnings = append(r.warnings, shorten(fmt.Sprintf(format, args...), 1<<10))
	case !r.truncated:
		r.warnings, r.truncated = append(r.warnings, "further warnings are not listed"), true
	}
}

func (r *importReport) warnOfLoss(format string, args ...any) {
	r.risksLoss = true
	r.warn(format, args...)
}

// checkTopLevelKeys warns about the keys of a file that are not sections, or are repeated.
func (r *importReport) checkTopLevelKeys(doc *definitionsDoc) {
	known, seen := sectionKeys(), map[string]bool{}
	for key := range topLevelKeys(doc.text) {
		lower := strings.ToLower(key) // The keys of sections ignore case.
		switch {
		case seen[lower]:
			r.warn("the section %q appears more than once; all but the last were ignored", lower)
		case slices.Contains(known, lower):
			seen[lower] = true
		case !slices.Contains(exportKeys, lower):
			r.warn("ignored the unknown key %q%s", shorten(key, 256), didYouMean(key, known))
		}
		if r.truncated {
			return
		}
	}
}

// checkEntryKeys warns about the unknown keys of an entry, once for each section and key.
func (r *importReport) checkEntryKeys(s *section, name string, item fields) {
	if s.strict {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(item)) {
		if r.truncated || slices.Contains(s.keys, key) {
			continue
		}
		if key = shorten(key, 256); !r.seenKeys[[2]string{s.key, key}] {
			r.seenKeys[[2]string{s.key, key}] = true
			r.warn("ignored the unknown key %q in %q, first in %s%s", key, s.key, name, didYouMean(key, s.keys))
		}
	}
}

func didYouMean(name string, known []string) string {
	for _, candidate := range known {
		if resembles(name, candidate) {
			return fmt.Sprintf("; did you mean %q?", candidate)
		}
	}
	return ""
}

func (r *importReport) object() object {
	var imported object
	for _, key := range sectionKeys() {
		imported = append(imported, field{key, r.imported[key]})
	}
	existing := schema.ExistingCounts{Queues: r.existing["queues"], Exchanges: r.existing["exchanges"]}
	return objectOf(schema.ImportReport{Imported: imported, Existing: existing, Warnings: orEmpty(r.warnings)})
}

// topLevelKeys yields the keys of a valid JSON object. Unlike encoding/json, it copies no values.
func topLevelKeys(b []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		var lastString []byte
		for i, depth := 0, 0; i < len(b); i++ {
			switch b[i] {
			case '"':
				end := closingQuote(b, i)
				lastString, i = b[i:end+1], end
			case '{', '[':
				depth++
			case '}', ']':
				depth--
			case ':':
				var key string
				if depth == 1 && json.Unmarshal(lastString, &key) == nil && !yield(key) {
					return
				}
			}
		}
	}
}
