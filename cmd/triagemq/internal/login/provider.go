package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"golang.org/x/oauth2"
)

const (
	providerTimeout  = 10 * time.Second // limits one request
	metadataBytesMax = 1 << 20
)

// Provider describes an OpenID Connect provider, and the command line's registration there.
type Provider struct {
	Issuer   string `json:"issuer"`
	ClientID string `json:"client_id"`
	// CAFile has certificates to trust in addition to those of the system.
	CAFile string `json:"ca_file,omitempty"`

	Endpoints
}

// Endpoints are the URLs in a provider's metadata.
type Endpoints struct {
	DeviceURL     string `json:"device_authorization_endpoint"`
	TokenURL      string `json:"token_endpoint"`
	RevocationURL string `json:"revocation_endpoint,omitempty"`
}

// Discover fetches the provider's endpoints.
func (p *Provider) Discover(ctx context.Context) error {
	if !isProtected(p.Issuer) {
		return fmt.Errorf("the provider %s does not use HTTPS", p.Issuer)
	}
	address := strings.TrimSuffix(p.Issuer, "/") + "/.well-known/openid-configuration"
	body, err := p.request(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	var metadata struct {
		Issuer string
		Endpoints
	}
	if json.Unmarshal(body, &metadata) != nil || metadata.Issuer != p.Issuer {
		return fmt.Errorf("%s does not describe the issuer %s", address, p.Issuer)
	}
	if metadata.DeviceURL == "" {
		return fmt.Errorf("the provider %s does not offer the device flow. Get a token in another way, "+
			"and pass it with --token-file", p.Issuer)
	}
	for _, endpoint := range []string{metadata.DeviceURL, metadata.TokenURL, metadata.RevocationURL} {
		if endpoint != "" && !isProtected(endpoint) {
			return fmt.Errorf("the provider's endpoint %s does not use HTTPS", endpoint)
		}
	}
	p.Endpoints = metadata.Endpoints
	return nil
}

// isProtected reports whether the network cannot read what is sent to a URL.
func isProtected(address string) bool {
	return strings.HasPrefix(address, "https://") || strings.HasPrefix(address, "http://") && IsLocal(address)
}

// Prompt tells the user where to confirm a sign-in.
type Prompt struct {
	URL  string // includes the code if the provider supports that
	Code string
}

// SignIn runs the device flow (RFC 8628). It calls show, and waits until the user has answered at
// the provider. It returns a login with the access token, followed by one with the ID token if
// there is one. They have no addresses yet.
func (p *Provider) SignIn(ctx context.Context, audience string, scopes []string, show func(Prompt)) ([]Login, error) {
	ctx, conf := p.oauth(ctx)
	conf.Scopes = scopes
	// Some providers choose the audience by this parameter, and the others ignore it.
	device, err := conf.DeviceAuth(ctx, oauth2.SetAuthURLParam("audience", audience))
	if err != nil {
		return nil, p.explain(err)
	}
	prompt := Prompt{URL: device.VerificationURIComplete, Code: device.UserCode}
	if prompt.URL == "" {
		prompt.URL = device.VerificationURI
	}
	show(prompt)
	tokens, err := conf.DeviceAccessToken(ctx, device)
	expired := !device.Expiry.IsZero() && time.Now().After(device.Expiry)
	if err != nil && (expired || errorCode(err) == "expired_token") {
		return nil, errors.New("the code expired before the sign-in was confirmed. Run the command again")
	}
	if err != nil {
		return nil, p.explain(err)
	}
	var logins []Login
	for _, usesIDToken := range []bool{false, true} {
		login := Login{Provider: *p, UsesIDToken: usesIDToken}
		if login.setTokens(tokens) {
			logins = append(logins, login)
		}
	}
	return logins, nil
}

// setTokens takes the tokens of a provider's response, and reports whether it had the right kind.
func (l *Login) setTokens(tokens *oauth2.Token) bool {
	token := Token{Text: tokens.AccessToken, Expires: tokens.Expiry}
	if l.UsesIDToken {
		token = Token{}
		token.Text, _ = tokens.Extra("id_token").(string)
	}
	if token.Text == "" {
		return false
	}
	if token.Expires.IsZero() {
		token.Expires = claimedExpiry(token.Text)
	}
	l.Token, l.Obtained, l.RefreshToken = token, time.Now(), tokens.RefreshToken
	return true
}

// refresh replaces the login's tokens.
func (l *Login) refresh(ctx context.Context) error {
	if l.RefreshToken == "" {
		return fmt.Errorf("%w, because the provider issued no refresh token. %s", ErrEnded, Advice)
	}
	ctx, conf := l.Provider.oauth(ctx)
	tokens, err := conf.TokenSource(ctx, &oauth2.Token{RefreshToken: l.RefreshToken}).Token()
	switch {
	case errorCode(err) == "invalid_grant":
		return fmt.Errorf("%w at the provider. %s", ErrEnded, Advice)
	case err != nil:
		// Some providers repeat the token in their description of the error.
		reason := strings.ReplaceAll(l.Provider.explain(err).Error(), l.RefreshToken, "(hidden)")
		return fmt.Errorf("cannot renew your sign-in: %s", reason)
	case !l.setTokens(tokens):
		return fmt.Errorf("%w, because the provider issued no new ID token. %s", ErrEnded, Advice)
	}
	return nil
}

// Revoke asks the provider to invalidate the refresh token (RFC 7009), if it supports that.
func (l *Login) Revoke(ctx context.Context) error {
	p := &l.Provider
	if l.RefreshToken == "" || p.RevocationURL == "" {
		return nil
	}
	form := url.Values{"token": {l.RefreshToken}, "token_type_hint": {"refresh_token"}, "client_id": {p.ClientID}}
	_, err := p.request(ctx, http.MethodPost, p.RevocationURL, form)
	return err
}

func (p *Provider) request(ctx context.Context, method, address string, form url.Values) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	if form != nil {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response, err := p.httpClient().Do(request)
	if err != nil {
		return nil, p.explain(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responded with %s", address, response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, metadataBytesMax))
}

// oauth returns the arguments for package oauth2. The command line is a public client.
func (p *Provider) oauth(ctx context.Context) (context.Context, *oauth2.Config) {
	endpoint := oauth2.Endpoint{DeviceAuthURL: p.DeviceURL, TokenURL: p.TokenURL, AuthStyle: oauth2.AuthStyleInParams}
	conf := &oauth2.Config{ClientID: p.ClientID, Endpoint: endpoint}
	return context.WithValue(ctx, oauth2.HTTPClient, p.httpClient()), conf
}

// httpClient returns a client that follows no redirect, which could take a token elsewhere.
func (p *Provider) httpClient() *http.Client {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	// The file may be meant only for the cluster. If the provider needs it and it has gone, the
	// request fails with a certificate error.
	if pem, err := os.ReadFile(p.CAFile); err == nil {
		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool()
		}
		roots.AppendCertsFromPEM(pem)
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{
		Transport: transport, Timeout: providerTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// ErrRefused is wrapped by the error for a request that the provider has refused.
var ErrRefused = errors.New("the provider refused the sign-in")

// explain rewords an error of package oauth2, which may quote a whole response.
func (p *Provider) explain(err error) error {
	var refusal *oauth2.RetrieveError
	switch {
	case !errors.As(err, &refusal):
		return fmt.Errorf("cannot reach the provider %s: %w", p.Issuer, err)
	case refusal.ErrorCode == "":
		return fmt.Errorf("the provider %s responded with %s", p.Issuer, refusal.Response.Status)
	case refusal.ErrorDescription == "":
		return fmt.Errorf("%w (%s)", ErrRefused, refusal.ErrorCode)
	}
	return fmt.Errorf("%w (%s): %s", ErrRefused, refusal.ErrorCode, refusal.ErrorDescription)
}

// errorCode returns the OAuth error code of err, or "".
func errorCode(err error) string {
	var refusal *oauth2.RetrieveError
	if errors.As(err, &refusal) {
		return refusal.ErrorCode
	}
	return ""
}
