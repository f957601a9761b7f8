package mailtest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/http"
	"net/mail"
	"slices"
	"strings"
)

// maxMails is more than any test sends.
const maxMails = 1_000_000

// Command returns the command that starts Mailpit. It takes mails at the address smtp, stores them in
// the file database, and shows them at the address api.
func Command(program, database, smtp, api string) []string {
	return []string{program, "--database", database, "--smtp", smtp, "--listen", api, "--max", "0", "--enable-chaos",
		"--smtp-strict-rfc-headers", "--smtp-disable-rdns", "--disable-version-check"}
}

// Mail is one mail as the server stores it.
type Mail struct {
	From string   // of the envelope
	To   []string // those in the header, and the others of the envelope
	Body string
	head mail.Header
}

// Header returns the decoded value of a header, or "".
func (m Mail) Header(name string) string {
	text, _ := new(mime.WordDecoder).DecodeHeader(m.head.Get(name)) // fails only for other character sets
	return text
}

// Link returns the name and the key in a mail's link, which ends with #quinto=purpose:name:key.
func (m Mail) Link() (name, key string) {
	_, link, _ := strings.Cut(m.Body, "#quinto=")
	link, _, _ = strings.Cut(link, "\n")
	_, link, _ = strings.Cut(strings.TrimSpace(link), ":")
	name, key, _ = strings.Cut(link, ":")
	return name, key
}

// Inbox reads the mails of a Mailpit. It is for one goroutine.
type Inbox struct {
	API   string // host:port
	known map[string]Mail
}

// Read returns the mails that the server has accepted, the oldest first.
func (b *Inbox) Read(ctx context.Context) (all []Mail, _ error) {
	var list struct{ Messages []struct{ ID string } }
	text, err := b.ask(ctx, http.MethodGet, fmt.Sprint("messages?limit=", maxMails), "")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, err
	}
	if b.known == nil {
		b.known = map[string]Mail{}
	}
	for _, one := range slices.Backward(list.Messages) {
		m, ok := b.known[one.ID]
		if !ok {
			if m, err = b.load(ctx, one.ID); err != nil {
				return nil, err
			}
			b.known[one.ID] = m
		}
		all = append(all, m)
	}
	return all, nil
}

func (b *Inbox) load(ctx context.Context, id string) (Mail, error) {
	raw, err := b.ask(ctx, http.MethodGet, "message/"+id+"/raw", "")
	if err != nil {
		return Mail{}, err
	}
	parsed, err := mail.ReadMessage(bytes.NewReader(raw))
	if err != nil {
		return Mail{}, err
	}
	body, err := io.ReadAll(quotedprintable.NewReader(parsed.Body))
	m := Mail{From: strings.Trim(parsed.Header.Get("Return-Path"), "<>"), Body: string(body), head: parsed.Header}
	for _, name := range []string{"To", "Bcc"} { // Mailpit adds Bcc for the rest of the envelope
		list, _ := parsed.Header.AddressList(name) // it may be missing
		for _, a := range list {
			m.To = append(m.To, a.Address)
		}
	}
	return m, err
}

func (b *Inbox) ask(ctx context.Context, method, path, body string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+b.API+"/api/v1/"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("mailpit: %s %s: %s", method, path, answer.Status)
	}
	return io.ReadAll(answer.Body)
}
