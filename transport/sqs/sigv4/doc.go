// Package sigv4 verifies and creates AWS Signature Version 4 signatures of HTTP requests.
//
// A server checks a request in two steps. [Parse] reads the signature from the Authorization header
// or the query and checks its time, without touching the body. The server then looks up the secret
// of the signature's key, reads the body, and calls [Verifier.Verify].
//
// A valid signature always covers the method, the normalized path, the query, the body, the Host
// header and, if the request has one, the X-Amz-Target header. If the server uses the path of
// [Normalize], nothing that selects an action or its parameters can therefore be changed on the
// way. A request can be replayed until its signature expires, and only TLS prevents that.
//
// The package starts no goroutines, and its only lock is a leaf. Start reading at Parse.
// canonical.go has the computation that Verifier and [Signer] share.
package sigv4
