package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/mail"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"quinto/internal/freeport"
	"quinto/internal/servers"
	"quinto/scripts/internal/checker"
)

// The accounts that Postfix changes to. Every Debian has them, and nobody else uses them.
const (
	postfixUser  = "mail"
	postfixGroup = "news"
)

const mainCF = `compatibility_level = 3.6
queue_directory = {dir}/queue
data_directory = {dir}/data
command_directory = {program}/usr/sbin
daemon_directory = {program}/usr/lib/postfix/sbin
shlib_directory = {program}/usr/lib/postfix
import_environment = MAIL_CONFIG LD_LIBRARY_PATH
mail_owner = ` + postfixUser + `
setgid_group = ` + postfixGroup + `
default_privs = nobody
myhostname = localhost
mydestination =
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
mynetworks = 127.0.0.0/8
smtpd_relay_restrictions = permit_mynetworks, reject
alias_maps =
alias_database =
local_recipient_maps =
virtual_mailbox_domains = example.com
virtual_mailbox_maps = static:reader/
virtual_mailbox_base = {dir}/mails
virtual_uid_maps = static:{uid}
virtual_gid_maps = static:{gid}
virtual_minimum_uid = 1
enable_long_queue_ids = yes
maillog_file = {dir}/log
maillog_file_prefixes = {dir}
`

const masterCF = `{address} inet n - n - - smtpd
anvil unix - - n - 1 anvil
bounce unix - - n - 0 bounce
cleanup unix n - n - 0 cleanup
defer unix - - n - 0 bounce
error unix - - n - - error
postlog unix-dgram n - n - 1 postlogd
proxymap unix - - n - - proxymap
qmgr unix n - n 300 1 qmgr
retry unix - - n - - error
rewrite unix - - n - - trivial-rewrite
trace unix - - n - 0 bounce
virtual unix - n n - - virtual
`

// openPostfix starts a mail server of its own: its queue, configuration and mailbox are in
// the folder of the cluster.
func (n *notified) openPostfix(ctx context.Context) ([]string, error) {
	program, err := servers.Tool(ctx, ".", "postfix")
	if err != nil {
		return nil, err
	}
	if program, err = filepath.Abs(program); err != nil {
		return nil, err
	}
	account, err := user.Lookup(postfixUser)
	if err != nil {
		return nil, err
	}
	addr, err := freeport.Addr()
	if err != nil {
		return nil, err
	}
	for _, d := range []struct{ owner, group, mode, names string }{
		{"root", "root", "755", ". conf queue queue/pid"},
		{postfixUser, "root", "700", "data mails"},
		{postfixUser, "root", "700", "queue/active queue/bounce queue/corrupt queue/defer queue/deferred queue/flush queue/hold queue/incoming queue/private queue/saved queue/trace"},
		{postfixUser, postfixGroup, "710", "queue/public"},
		{postfixUser, postfixGroup, "730", "queue/maildrop"},
	} {
		args := []string{"-d", "-o", d.owner, "-g", d.group, "-m", d.mode}
		for name := range strings.FieldsSeq(d.names) {
			args = append(args, filepath.Join(n.dir, name))
		}
		if err := tool("install", args...); err != nil {
			return nil, err
		}
	}
	conf := filepath.Join(n.dir, "conf")
	fill := strings.NewReplacer("{dir}", n.dir, "{program}", program, "{address}", addr, "{uid}", account.Uid, "{gid}", account.Gid)
	for name, text := range map[string]string{"main.cf": mainCF, "master.cf": masterCF} {
		if err := os.WriteFile(filepath.Join(conf, name), []byte(fill.Replace(text)), 0o644); err != nil {
			return nil, err
		}
	}
	folder := filepath.Join(n.dir, "mails", "reader", "new")
	n.channels = append(n.channels, channel{"mail (Postfix)", func(context.Context) ([]*checker.Hook, error) { return readMaildir(folder) }})
	return append(mailSettings(addr), "includes = kinto_emailer"), n.run(ctx, &server{
		addr: addr, args: []string{filepath.Join(program, "usr/lib/postfix/sbin/master"), "-c", conf, "-d"},
		env: []string{"LD_LIBRARY_PATH=" + filepath.Join(program, "usr/lib/postfix")},
	})
}

// readMaildir reads a mailbox. Postfix writes mails to it in any order, but their ids in its
// queue rise with the time when it took them.
func readMaildir(folder string) ([]*checker.Hook, error) {
	files, err := filepath.Glob(filepath.Join(folder, "*"))
	if err != nil {
		return nil, err
	}
	queued := map[*checker.Hook]string{}
	all, err := collect(files, func(file string) (*checker.Hook, error) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		message, err := mail.ReadMessage(bytes.NewReader(text))
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(message.Body)
		if err != nil {
			return nil, err
		}
		k, err := parseMail(message.Header.Get("Message-ID"), string(body))
		_, after, found := strings.Cut(message.Header.Get("Received"), "SMTP id ")
		if !found {
			err = errors.Join(err, fmt.Errorf("a mail without an id of Postfix: %q", text))
		}
		queued[k], _, _ = strings.Cut(after, " ")
		return k, err
	})
	slices.SortFunc(all, func(a, b *checker.Hook) int { return strings.Compare(queued[a], queued[b]) })
	return all, err
}
