package issuer

import "strings"

// Discovery is the discovery document of a well-known provider, reduced to the fields that matter
// for a sign-on. The host names and IDs of tenants are examples.
type Discovery struct {
	Issuer   string
	Document string // in JSON
}

// URL returns the address at which the provider serves the document.
func (d Discovery) URL() string {
	return strings.TrimSuffix(d.Issuer, "/") + "/.well-known/openid-configuration"
}

// discovery returns a document with the given fields, in which BASE stands for base.
func discovery(issuer, base, fields string) Discovery {
	return Discovery{issuer, `{"issuer": "` + issuer + `",` + strings.ReplaceAll(fields, "BASE", base) + "}"}
}

// Discoveries returns a document for each provider of docs/operations/identity-providers.md, by its
// heading. Only Dex has been run. The comment on each document says how it was checked.
func Discoveries() map[string]Discovery {
	const entraTenant = "https://login.microsoftonline.com/11111111-2222-3333-4444-555555555555"
	const cognitoPool = "https://cognito-idp.eu-west-1.amazonaws.com/eu-west-1_Example"
	return map[string]Discovery{
		// This was written from a language model's memory, and has not been compared with a real
		// document. The scopes are meant to be the client scopes of a new realm.
		"Keycloak": discovery("https://id.example.com/realms/main",
			"https://id.example.com/realms/main/protocol/openid-connect", `
			"authorization_endpoint": "BASE/auth",
			"device_authorization_endpoint": "BASE/auth/device",
			"token_endpoint": "BASE/token",
			"revocation_endpoint": "BASE/revoke",
			"jwks_uri": "BASE/certs",
			"scopes_supported": ["openid", "offline_access", "roles", "email", "profile", "phone", "address"],
			"code_challenge_methods_supported": ["plain", "S256"]`),

		// This is for one tenant and version 2.0. Only parts of it were compared with a copy of a
		// real document. It has no revocation endpoint, and does not announce PKCE.
		"Entra ID": discovery(entraTenant+"/v2.0", entraTenant, `
			"authorization_endpoint": "BASE/oauth2/v2.0/authorize",
			"device_authorization_endpoint": "BASE/oauth2/v2.0/devicecode",
			"token_endpoint": "BASE/oauth2/v2.0/token",
			"jwks_uri": "BASE/discovery/v2.0/keys",
			"scopes_supported": ["openid", "profile", "email", "offline_access"]`),

		// This is for a custom authorization server. Only parts of it were compared with a copy of
		// a real document.
		"Okta": discovery("https://example.okta.com/oauth2/default", "https://example.okta.com/oauth2/default/v1", `
			"authorization_endpoint": "BASE/authorize",
			"device_authorization_endpoint": "BASE/device/authorize",
			"token_endpoint": "BASE/token",
			"revocation_endpoint": "BASE/revoke",
			"jwks_uri": "BASE/keys",
			"scopes_supported": ["openid", "profile", "email", "address", "phone", "offline_access"],
			"code_challenge_methods_supported": ["S256"]`),

		// This was compared with a copy of a real document. The issuer ends with a slash.
		"Auth0": discovery("https://example.eu.auth0.com/", "https://example.eu.auth0.com", `
			"authorization_endpoint": "BASE/authorize",
			"device_authorization_endpoint": "BASE/oauth/device/code",
			"token_endpoint": "BASE/oauth/token",
			"revocation_endpoint": "BASE/oauth/revoke",
			"jwks_uri": "BASE/.well-known/jwks.json",
			"scopes_supported": ["openid", "profile", "offline_access", "name", "nickname", "email", "phone"],
			"code_challenge_methods_supported": ["S256", "plain"]`),

		// This was compared with a copy of a real document.
		"Google": discovery("https://accounts.google.com", "https://oauth2.googleapis.com", `
			"authorization_endpoint": "https://accounts.google.com/o/oauth2/v2/auth",
			"device_authorization_endpoint": "BASE/device/code",
			"token_endpoint": "BASE/token",
			"revocation_endpoint": "BASE/revoke",
			"jwks_uri": "https://www.googleapis.com/oauth2/v3/certs",
			"scopes_supported": ["openid", "email", "profile"],
			"code_challenge_methods_supported": ["plain", "S256"]`),

		// This is for a user pool with a domain, and was compared with a copy of a real document.
		// Cognito has no device flow.
		"Cognito": discovery(cognitoPool, "https://example.auth.eu-west-1.amazoncognito.com/oauth2", `
			"authorization_endpoint": "BASE/authorize",
			"token_endpoint": "BASE/token",
			"revocation_endpoint": "BASE/revoke",
			"jwks_uri": "`+cognitoPool+`/.well-known/jwks.json",
			"scopes_supported": ["openid", "email", "phone", "profile"]`),

		// This was compared with the source code of Dex 2.45.1, and with the document that it
		// serves. Dex has no revocation endpoint.
		"Dex": discovery("https://dex.example.com", "https://dex.example.com", `
			"authorization_endpoint": "BASE/auth",
			"device_authorization_endpoint": "BASE/device/code",
			"token_endpoint": "BASE/token",
			"jwks_uri": "BASE/keys",
			"scopes_supported": ["openid", "email", "groups", "profile", "offline_access"],
			"code_challenge_methods_supported": ["S256", "plain"]`),

		// This was compared with a copy of a real document. It lists the device flow, but not its
		// endpoint.
		"GitLab": discovery("https://gitlab.example.com", "https://gitlab.example.com/oauth", `
			"authorization_endpoint": "BASE/authorize",
			"token_endpoint": "BASE/token",
			"revocation_endpoint": "BASE/revoke",
			"jwks_uri": "BASE/discovery/keys",
			"scopes_supported": ["api", "read_api", "read_user", "openid", "profile", "email"],
			"grant_types_supported": ["authorization_code", "client_credentials", "device_code", "refresh_token"],
			"code_challenge_methods_supported": ["plain", "S256"]`),
	}
}
