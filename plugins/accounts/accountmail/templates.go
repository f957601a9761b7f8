package accountmail

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"quinto/plugins"
)

// maxTextBytes limits a template, and the text that is made from it.
const maxTextBytes = 64 << 10

//go:embed templates
var builtIn embed.FS

// template is the text of a mail, with placeholders.
type template struct{ subject, body string }

// kintoTemplates has all purposes, with the beginning of Kinto's settings for their texts.
var kintoTemplates = map[Purpose]string{Validate: "email_", Validated: "email_confirmation_", Reset: "email_reset_password_",
	Invite: "", Exists: "", Changed: "", Address: "", APIKey: "", Passkey: "", Codes: ""}

// readTemplates returns the texts of Kinto's settings, otherwise those in the operator's folder,
// otherwise the server's own.
func readTemplates(s *plugins.Settings) (map[Purpose]template, error) {
	folder := s.Text(templatesSetting, "")
	if _, err := os.Stat(folder); err != nil && folder != "" {
		return nil, fmt.Errorf("%s: %w", templatesSetting, err)
	}
	all := map[Purpose]template{}
	for purpose, setting := range kintoTemplates {
		t, err := readTemplate(folder, string(purpose)+".txt")
		if err != nil {
			return nil, fmt.Errorf("%s: %w", templatesSetting, err)
		}
		if setting != "" {
			t.subject = cmp.Or(s.Text(kinto+setting+"subject_template", ""), t.subject)
			t.body = cmp.Or(s.Text(kinto+setting+"body_template", ""), t.body)
		}
		all[purpose] = t
	}
	return all, nil
}

func readTemplate(folder, name string) (template, error) {
	text, err := builtIn.ReadFile("templates/" + name)
	if folder != "" {
		if own, failed := os.ReadFile(filepath.Join(folder, name)); !errors.Is(failed, fs.ErrNotExist) {
			text, err = own, failed
		}
	}
	subject, body, _ := strings.Cut(string(text), "\n")
	t := template{strings.TrimSpace(subject), strings.TrimLeft(body, "\r\n")}
	if err == nil && (t.subject == "" || t.body == "" || len(text) > maxTextBytes) {
		err = fmt.Errorf("%s needs a subject in its first line and a text below, in at most %d bytes", name, maxTextBytes)
	}
	return t, err
}
