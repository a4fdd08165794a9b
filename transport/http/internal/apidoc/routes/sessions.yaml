title: Browser sessions
description: >-
  The web UI uses a cookie instead of basic authentication. The cookie is valid for twelve hours on
  every node that the browser sends it to. All of a user's sessions end if their password changes,
  or if they sign out more than 100 times in a day. Each request of a single sign-on may go to a
  different node. See docs/operations/single-sign-on.md.
operations:
  - summary: Start or renew a session
    routes:
      - POST session signIn
    body: SignIn
    responses: {200: Session}
    errors:
      401: The login has failed, or the user has no management tag.
      429: Too many logins from this address have failed.
    description: >-
      With `user` and `password`, it starts a session and sets the cookie. With a bearer token, it
      starts a session that ends when the token expires, and renewed cookies and tickets expire at
      that time too. With `{}`, it renews the cookie. With `ticket`, it continues the session at
      another node's address.

  - summary: End a session
    routes:
      - DELETE session signOut
    responses: {204: ""}
    description: >-
      Ends the session on every node, including all copies of its cookie and tickets. That needs a
      quorum. Without one, the response is 503 and only the browser's cookie is cleared.

  - summary: List the ways to sign in
    routes:
      - GET auth getAuthSettings
    responses: {200: AuthSettings}
    description: Lists the issuers that offer single sign-on.

  - summary: Start a single sign-on
    routes:
      - POST sign-on startSignOn
    body: SignOnStart
    responses: {200: SignOnPage}
    errors:
      401: The provider's configuration was refused.
    description: >-
      Returns the address of the provider's page, and sets a cookie that binds the attempt to the
      browser for 30 minutes.

  - summary: Return from the provider
    routes:
      - GET sign-on/callback returnFromSignOn
    responses: {303: ""}
    description: >-
      Redirects to the web UI, with the provider's answer from the query in the URL's fragment.

  - summary: Finish a single sign-on
    routes:
      - POST sign-on/finish finishSignOn
    body: SignOnAnswer
    responses: {200: Session}
    errors:
      401: The attempt has expired, or the provider or the broker has refused the user.
      429: Too many attempts from this address have failed.
    description: >-
      Redeems the code and starts a session. Failed attempts are rate-limited in the same way as
      wrong passwords.
