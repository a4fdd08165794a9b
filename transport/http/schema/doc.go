// Package schema declares the responses of the management API that have a fixed shape. The server
// fills them, and the CLI decodes into them. A field that an older node omits is zero.
//
// The package holds only data. The server encodes it with objectOf in package http, which keeps the
// order of the fields and reads these tags:
//
//	json:",omitempty"  omits a zero value, but not an empty slice
//	api:"null"         encodes a zero value as null
//	api:"millis"       encodes a time with exactly three decimal places
package schema
