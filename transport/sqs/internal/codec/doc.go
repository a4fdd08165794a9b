// Package codec converts between Go structs and the two wire protocols of SQS and SNS: JSON, and
// Query, whose requests are forms and whose responses are XML. One struct describes a request or a
// result for both protocols.
//
// A field may be a string, a []byte (base64 on the wire), a bool, an int, an int64, a struct, a
// pointer to one of these, a slice, or a map with string keys. A pointer tells an absent parameter
// from a zero. Two tags name the field:
//
//	json:"Name[,omitempty]"    the name in the API. With omitempty, a result omits the field if it
//	                           is zero or empty. Without it, a nil slice or map is empty.
//	query:"Name[,Key,Value]"   the name in the Query protocol if it differs, and for a map the names
//	                           of an entry's parts. These default to Name and Value in the Flattened
//	                           layout, and to key and value in the Wrapped layout.
//
// A parameter that the struct does not have is ignored, as it is by AWS, because clients rely on
// that. The decoders return the names of such parameters.
//
// The package has no goroutines and no mutable state. Start reading at schema.go.
package codec
