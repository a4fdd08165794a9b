// Package schema declares the bodies of the management API's requests and responses. The server
// fills the responses, and the CLI decodes into them. A field that an older node omits is zero.
//
// The comments of types and fields are the descriptions in the OpenAPI document and in
// docs/reference/routes.md, so they are written for users of the API and use the names in JSON.
// After a change, run "make golden". The tests of package http validate every response that they
// receive against that document, which also covers the few responses that the server builds without
// these types.
//
// The package holds only data. The server encodes it with objectOf in package http, which keeps the
// order of the fields, inlines embedded structs unless they are nil, and reads these tags:
//
//	json:",omitempty"  omits a zero value, but not an empty slice
//	api:"null"         encodes a zero value as null
//	api:"millis"       encodes a time with exactly three decimal places
//	type:"A|B"         gives the types of a field that is declared as any, for the documentation
package schema
