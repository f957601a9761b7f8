package config

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestWarningsSayWhatToDoInstead(t *testing.T) {
	c := mustLoad(t, Options{Path: write(t, "[app:main]\nkinto.storage_url = x\nkinto.storage_pool_size = 1\ncache_pool_size = 1\nincludes = kinto_ldap\n"),
		Modules: reading("attachment.max_size_bytes"),
		Environ: []string{"KINTO_SENTRY_DSN=x", "KINTO_STORAGE_URL=y", "SENTRY_ENV=x", "KINTO_PORT=x", "KINTO_ATTACHMENT_MAX_SIZE_BYTES=1",
			"KINTO_BUCKET_CREATE_PRINCIPALS=x", "KINTO_EVENT_LISTENERS_A_POOL_SIZE=1"}})
	if want := []string{"KINTO_SENTRY_DSN", "KINTO_STORAGE_URL", "cache_pool_size", "includes kinto_ldap", "kinto.storage_pool_size"}; !slices.Equal(c.NoEffect, want) {
		t.Errorf("without effect: %q", c.NoEffect)
	}
	all := strings.Join(c.Warnings(), "\n")
	for _, want := range []string{"KINTO_STORAGE_URL: .*quinto import", "KINTO_SENTRY_DSN: .*for traces", "includes kinto_ldap: .*remove the name",
		"cache_pool_size, kinto.storage_pool_size: .*remove the setting"} {
		if !regexp.MustCompile("without effect: " + want).MatchString(all) {
			t.Errorf("no warning like %q in\n%s", want, all)
		}
	}
}

func TestAdviceNamesSettingsThatExist(t *testing.T) {
	for _, group := range kintoWithoutEffect() {
		for _, name := range regexp.MustCompile(`quinto\.\w+`).FindAllString(group.what, -1) {
			if known, _ := knowledge(declaredBy(standard()))(name); !known {
				t.Errorf("the advice for %s names %s", group.names, name)
			}
		}
	}
}

func TestSettingsOfKintosHTTPServerAreNamed(t *testing.T) {
	c := mustLoad(t, Options{Path: write(t, "[DEFAULT]\nname = x\n[server:main]\nuse = egg:waitress#main\nport = 1\nlisten = *:80\nthreads = 4\n[app:main]\n")})
	if want := []string{"[server:main] listen", "[server:main] threads"}; !slices.Equal(c.NoEffect, want) {
		t.Errorf("without effect: %q", c.NoEffect)
	}
	if all := strings.Join(c.Warnings(), "\n"); !strings.Contains(all, "[server:main] listen: set host and port instead") {
		t.Error(all)
	}
}
