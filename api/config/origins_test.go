package config

import (
	"strings"
	"testing"
)

func TestOriginsComeFromTheSettings(t *testing.T) {
	const local = "http://localhost:8888 http://127.0.0.1:8888 http://[::1]:8888"
	for _, c := range []struct {
		http       HTTP
		own, admin string
	}{
		{HTTP{Host: "0.0.0.0"}, local, local},
		{HTTP{Host: "10.0.0.5", PublicScheme: "https", PublicHost: "Data.example.com:443", PublicURL: "https://a.example.com/v1", AppDir: "app"},
			"https://data.example.com https://a.example.com http://10.0.0.5:8888 " + local, "http://admin.localhost:8888"},
		{HTTP{BoundPort: 443, AdminHost: "admin.example.com", ACME: ACME{Domains: []string{"example.com", "admin.example.com"}}},
			"https://example.com https://localhost https://127.0.0.1 https://[::1]", "https://admin.example.com https://admin.localhost"},
	} {
		c.http.Port = 8888
		if own, admin := strings.Join(c.http.Origins(), " "), strings.Join(c.http.AdminOrigins(), " "); own != c.own || admin != c.admin {
			t.Errorf("%+v: own: %s; of the admin page: %s", c.http, own, admin)
		}
	}
}

func TestAdminHostIsNotThatOfTheApplication(t *testing.T) {
	for _, other := range []string{"KINTO_HTTP_HOST=App.example.com:80", "QUINTO_PUBLIC_URL=http://app.example.com/v1", "QUINTO_ACME_DOMAINS=example.com"} {
		_, err := Load(Options{Environ: []string{"QUINTO_ADMIN_HOST=app.example.com", other}})
		if err == nil || !strings.Contains(err.Error(), "QUINTO_ADMIN_HOST") {
			t.Errorf("%s: %v", other, err)
		}
	}
}
