package http

import nethttp "net/http"

// manualRoutes returns the routes of the manual. It is the same on every cluster, so it needs no
// login, and it helps most when logging in does not work.
func manualRoutes(manual nethttp.Handler) []route {
	if manual == nil {
		manual = nethttp.NotFoundHandler()
	}
	serve := streamed(manual.ServeHTTP)
	return []route{public("GET", "/docs", serve), public("GET", "/docs/", serve)}
}
