package codec

import "encoding/json"

// DecodeJSON fills the struct that target points to.
func (s *Schema) DecodeJSON(b []byte, target any) error {
	if len(b) == 0 {
		return nil
	}
	return json.Unmarshal(b, target)
}

// AppendJSON appends the struct that source points to.
func (s *Schema) AppendJSON(b []byte, source any) []byte {
	encoded, _ := json.Marshal(source) // Every type of a schema can be encoded.
	return append(b, encoded...)
}
