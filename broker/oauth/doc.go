// Package oauth verifies the JSON Web Tokens of OAuth 2.0 and OpenID Connect issuers.
//
// A [Verifier] checks a token against the published keys of its [Issuer], and returns a [Token]
// that says who holds it, with which scopes and until when. The encoded token is not kept, and no
// error contains it.
//
// Verifier.Run has one goroutine for each issuer, which makes all requests for keys. A login waits
// for it only if no known key verifies the token. The keys are also kept in a file, so that holders
// of valid tokens can log in while the issuer is down, even after a restart. Each Issuer has one
// lock, which is a leaf. Start reading at Verifier.Verify.
package oauth
