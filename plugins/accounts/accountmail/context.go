package accountmail

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"quinto/fsm/canon"
	"quinto/plugins/kit/trusted"
)

// ContextField is the member of a request's data with values for placeholders.
const ContextField = "email-context"

const (
	formURL     = "form-url"
	maxValues   = 10
	maxValue    = 100 // characters of a name or a value
	maxURLBytes = 500
)

// Context checks the value of ContextField, which may be missing. A stranger may have written it, so
// it can have no link but one to the application. The error is a *plugins.Error.
func (o *Policy) Context(given canon.Value) (values map[string]string, err error) {
	const field = "data." + ContextField
	if given.Kind() == canon.Missing || given.Kind() == canon.Null {
		return nil, nil
	}
	if given.Kind() != canon.Object || given.Len() > maxValues {
		return nil, Invalid(field, fmt.Sprintf("An object with up to %d texts is needed", maxValues))
	}
	values = map[string]string{}
	given.Each(func(name string, v canon.Value) bool {
		text, ok := v.String()
		switch {
		case name == formURL:
			if len(text) > maxURLBytes || strings.Count(text, "//") > 1 || strings.ContainsAny(text, `<>"(),;*\`) || !o.trusts(text) {
				err = Invalid(field+"."+formURL, "It must match "+urlsSetting)
			}
		case !ok || !harmless(name) || !harmless(text):
			err = Invalid(field, fmt.Sprintf("Texts can have %d characters, without links and line breaks", maxValue))
		}
		values[name] = text
		return err == nil
	})
	return values, err
}

// trusts reports whether a URL is the application's. Links lead to its page, so that has to match too.
func (o *Policy) trusts(url string) bool {
	return slices.ContainsFunc(o.urls, func(pattern string) bool {
		return trusted.URL(url, []string{pattern}) && trusted.URL(pageOf(url), []string{pageOf(pattern)})
	})
}

// pageOf returns a URL without its query and its fragment.
func pageOf(url string) string {
	if at := strings.IndexAny(url, "?#"); at >= 0 {
		return url[:at]
	}
	return url
}

func harmless(text string) bool {
	return utf8.RuneCountInString(text) <= maxValue && !strings.Contains(text, "://") &&
		!strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) })
}

// hostDot finds the dots of what could be a host name, in all forms that browsers accept.
var hostDot = regexp.MustCompile(`[.\x{3002}\x{ff0e}\x{ff61}]([\pL\pN])`)

// unlinked returns a stranger's text in a form of which no mail program makes a link, as they do of
// "example.com".
func unlinked(text string) string {
	return hostDot.ReplaceAllString(fmt.Sprintf("%.*s", maxValue, text), ". $1")
}
