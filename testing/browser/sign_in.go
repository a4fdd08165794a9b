package browser

import "context"

// SignIn submits the sign-in form and waits until the UI knows its user.
func (t *Tab) SignIn(ctx context.Context, user, password string) error {
	if err := t.Fill(ctx, "input[name=user]", user); err != nil {
		return err
	}
	if err := t.Fill(ctx, "input[name=password]", password); err != nil {
		return err
	}
	if err := t.Click(ctx, "button", "Sign in"); err != nil {
		return err
	}
	return t.Await(ctx, "document.querySelector('header.top .account')")
}
