// Package login provides the tokens with which commands log in: those of --token-file, and those
// that "triagemq login" obtains from an OpenID Connect provider with the device flow.
//
// A [Store] keeps the tokens of each cluster in one file, together with the cluster's addresses. A
// [Session] refreshes them, and says to which addresses they may be sent. Many providers revoke a
// login whose refresh token is used twice, so a lock file lets one process at a time refresh.
//
// Errors never quote a token. The package starts no goroutines. Start reading at session.go.
package login
