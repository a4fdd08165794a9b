package phrase

import "testing"

func TestNearest(t *testing.T) {
	known := []string{"thumbs", "emails2", "emails", "Reports", "sms", "b1", "jobs-b", "jobs-a"}
	for name, want := range map[string]string{
		"emials": "emails", "email": "emails", "emailss2": "emails2", "thmbz": "", "thumbzz": "thumbs", "reports": "Reports",
		"smss": "sms", "msS": "sms", "tumbs": "thumbs", "b2": "", "jobs-c": "jobs-a", "invoices": "", "": "",
	} {
		if got := Nearest(name, known); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", name, got, want)
		}
	}
}
