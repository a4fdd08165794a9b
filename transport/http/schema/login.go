package schema

// Identity describes the user who sent a request.
type Identity struct {
	Name           string   `json:"name"`             // the user's name
	Tags           []string `json:"tags"`             // the user's tags
	IsInternalUser bool     `json:"is_internal_user"` // false if the user's rights come from a token
	Token          *Token   `json:"token,omitempty"`  // the token with which the user logged in
}

// Token describes a bearer token.
type Token struct {
	Issuer        string   `json:"issuer"`                   // who issued it
	Subject       string   `json:"subject"`                  // whom it identifies
	Scopes        []string `json:"scopes"`                   // the scopes that it grants
	Expires       int64    `json:"expires"`                  // when it expires, in Unix milliseconds
	InvalidScopes []string `json:"invalid_scopes,omitempty"` // its scopes that could not be understood
}

// AuthSettings lists the ways to sign in.
type AuthSettings struct {
	OAuthEnabled bool   `json:"oauth_enabled"` // true if the web UI can use one of the issuers
	EnableUAA    bool   `json:"enable_uaa"`    // always false
	UAAClientID  string `json:"uaa_client_id"` // always empty
	UAALocation  string `json:"uaa_location"`  // always empty
	// The issuers that offer single sign-on, if there are any.
	Issuers []Issuer `json:"issuers,omitempty"`
}

// Issuer is an identity provider that offers single sign-on.
type Issuer struct {
	Issuer      string   `json:"issuer"`        // its URL
	Label       string   `json:"label"`         // its name for people
	Audience    string   `json:"audience"`      // the audience that its tokens must have
	ClientID    string   `json:"client_id"`     // the client ID of the web UI, or an empty string
	CLIClientID string   `json:"cli_client_id"` // the client ID of the command line
	Scopes      []string `json:"scopes"`        // the scopes to ask for
	// The secret of the command line's client, if it is set. It is public.
	CLIClientSecret string `json:"cli_client_secret,omitempty"`
}

// SignIn is a request to start, renew or continue a browser session.
type SignIn struct {
	User     string `json:"user,omitempty"`     // the user's name, to start a session
	Password string `json:"password,omitempty"` // the user's password
	// A ticket from another node, to continue its session at this node's address.
	Ticket string `json:"ticket,omitempty"`
	// If the session began with single sign-on, the node first gets a new token from the provider.
	// Only the node that has the session's refresh token can do so.
	Refresh bool `json:"refresh,omitempty"`
}

// Session describes the browser session whose cookie a response sets.
type Session struct {
	Name           string   `json:"name"`             // the user's name
	Tags           []string `json:"tags"`             // the user's tags
	IsInternalUser bool     `json:"is_internal_user"` // false if the user's rights come from a token
	ClusterName    string   `json:"cluster_name"`     // the name of the cluster
	Node           string   `json:"node"`             // the node that answers
	Ends           int64    `json:"ends"`             // when the cookie expires, in Unix milliseconds
	EndsIn         int64    `json:"ends_in"`          // the milliseconds until then
	// Continues the session at another node. It is valid for 15 minutes.
	Ticket string `json:"ticket"`
	Issuer string `json:"issuer,omitempty"` // the issuer, if the session began with a token
	// The name without the issuer's prefix, if the session began with a token.
	ShortName *string `json:"short_name,omitempty"`
}

// SignOnStart is a request to start a single sign-on.
type SignOnStart struct {
	Issuer string `json:"issuer"`           // the URL of the issuer
	Path   string `json:"path"`             // the path of the web UI, such as `/`
	Prompt string `json:"prompt,omitempty"` // `none` or `login`
}

// SignOnPage says where the browser goes to sign on.
type SignOnPage struct {
	URL string `json:"url"` // the address of the provider's page
}

// SignOnAnswer is what a provider has sent back with the browser.
type SignOnAnswer struct {
	State            string `json:"state"`                       // the state of the attempt
	Code             string `json:"code,omitempty"`              // the authorization code
	Iss              string `json:"iss,omitempty"`               // the issuer that answered
	Error            string `json:"error,omitempty"`             // the provider's error code
	ErrorDescription string `json:"error_description,omitempty"` // the provider's description of the error
}
