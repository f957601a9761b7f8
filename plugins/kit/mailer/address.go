package mailer

import (
	"fmt"
	"net/mail"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
)

// MaxLineBytes limits an address and a subject.
const MaxLineBytes = 900

// ParseAddress parses `a@b` or `Name <a@b>`, even if the name is not quoted as RFC 5322
// requires. It refuses everything that could end a header or a command. The address is Normal.
func ParseAddress(text string) (*mail.Address, error) {
	if len(text) > MaxLineBytes || strings.IndexFunc(text, unicode.IsControl) >= 0 {
		return nil, fmt.Errorf("%q is not an address", text)
	}
	a, err := mail.ParseAddress(text)
	if err != nil {
		name, address, ok := strings.Cut(text, "<")
		if !ok || !strings.HasSuffix(address, ">") {
			return nil, fmt.Errorf("%q is not an address", text)
		}
		if a, err = mail.ParseAddress("<" + address); err != nil {
			return nil, err
		}
		a.Name = strings.TrimSpace(name)
	}
	a.Address = Normal(a.Address)
	return a, nil
}

// Normal returns an address with its domain as DNS has it: in small letters and in ASCII (RFC 5891).
// Any other text stays as it is.
func Normal(address string) string {
	at := strings.LastIndexByte(address, '@') + 1
	if at == 0 || len(address) > MaxLineBytes {
		return address
	}
	domain := address[at:]
	if IsASCII(domain) {
		return address[:at] + strings.ToLower(domain)
	}
	if domain, err := idna.Lookup.ToASCII(domain); err == nil {
		return address[:at] + domain
	}
	return address
}

// IsASCII reports whether every mail server can take a text as an address.
func IsASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}

// Mailbox returns one text for all addresses that large providers deliver to the same mailbox.
func Mailbox(address string) string {
	if a, err := ParseAddress(address); err == nil { // it may have a name
		address = a.Address
	}
	local, domain, _ := strings.Cut(strings.ToLower(address), "@")
	local, _, _ = strings.Cut(local, "+")
	return strings.ReplaceAll(local, ".", "") + "@" + domain
}
