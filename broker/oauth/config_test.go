package oauth

import "testing"

func TestValidate(t *testing.T) {
	at := func(url string) func(*Config) { return func(c *Config) { c.Issuer = url } }
	alias := func(scope string) func(*Config) {
		return func(c *Config) { c.Aliases = map[string][]string{"ops": {scope}} }
	}
	withoutURL := func(clientID, cliClientID string) func(*Config) {
		return func(c *Config) {
			c.Issuer, c.KeysURL = "kubernetes/serviceaccount", scriptedURL+"/keys"
			c.ClientID, c.CLIClientID = clientID, cliClientID
		}
	}
	const notAURL, notHTTPS = "issuer must be a URL", "issuer must use https"
	for name, c := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"HTTPS":                       {at("https://id.example.com"), ""},
		"HTTP to another host":        {at("http://id.example.com"), notHTTPS},
		"HTTP on loopback":            {at("http://[::1]:8080"), ""},
		"HTTP on localhost":           {at("http://localhost:8080"), ""},
		"another scheme on localhost": {at("ftp://localhost"), notHTTPS},
		"no host":                     {at("https:///realm"), notAURL},
		"a user name in the URL":      {at("https://ann@id.example.com"), notAURL},

		"programs need only the keys":      {withoutURL("", ""), ""},
		"the web UI needs discovery":       {withoutURL("ui", ""), notAURL},
		"the command line needs discovery": {withoutURL("", "cli"), notAURL},

		"an alias for a permission":       {alias("triagemq.read:*/*"), ""},
		"an alias for a tag":              {alias("triagemq.tag:monitoring"), ""},
		"an alias for a tag from a claim": {alias("triagemq.tag:{role}"), ""},
		"an alias for an unknown tag":     {alias("triagemq.tag:admin"), `unknown tag "admin"`},
		"an alias without the prefix":     {alias("read:*/*"), `must begin with "triagemq."`},
	} {
		config := configFor(scriptedURL)
		c.change(&config)
		wantError(t, name, Validate([]Config{config}), c.want)
	}
}
