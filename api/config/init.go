package config

import (
	"path/filepath"
	"strings"
)

// InitOptions are the options of `quinto init`.
type InitOptions struct {
	// Host is the address to listen on.
	Host string
	// Data is the data folder. Empty: see WriteInit.
	Data string
	// Memory keeps all data in memory.
	Memory bool
	// Bare writes settings that need no plugin: see Bare.
	Bare bool
}

// WriteInit writes a commented INI file for a server to path, in the same way as WriteDefault. The
// data folder is `data` beside the file or, if the file is in a folder `config`, beside that folder.
func WriteInit(path string, o InitOptions) error {
	data := "%(here)s/data"
	if absolute, err := filepath.Abs(path); err == nil && filepath.Base(filepath.Dir(absolute)) == "config" {
		data = "%(here)s/../data"
	}
	if o.Data != "" {
		absolute, err := filepath.Abs(o.Data)
		if err != nil {
			return err
		}
		data = strings.ReplaceAll(absolute, "%", "%%")
	}
	return writeINI(path, data, false, o)
}

// writeINI writes the file for a node with this data folder.
func writeINI(path, data string, trial bool, o InitOptions) error {
	text, storage, signUp := initINI, "kinto.storage_backend = "+memoryStorage, "account:admin"
	switch {
	case !o.Memory:
		storage = "# " + storage
	case !o.Bare:
		storage += "\n# quinto create-user cannot reach data in memory, so the first client can create account:admin.\nquinto.accounts_as_kinto = true"
		signUp = everyone
	}
	firstUse, creators := "# "+FirstUseSetting, "account:admin"
	if o.Bare {
		text, creators = bareINI, ""
	}
	if trial {
		firstUse, creators = FirstUseSetting, authenticated
	}
	return writeNew(path, strings.NewReplacer("{host}", o.Host, "{data}", data, "{storage}", storage, "{sign_up}", signUp, "{creators}", creators,
		"{first_use}", firstUse, "{userid_secret}", newSecret(), "{bucket_secret}", newSecret()).Replace(text))
}

const initINI = `# Settings of a quinto server, with the format and the names of Kinto.
# docs/reference/settings.md lists all of them. The environment (KINTO_READONLY=true,
# QUINTO_DATA_DIR=/var/lib/quinto) wins over this file, and a flag wins over both.
# Keep a copy of this file: the ids of users and of their default buckets depend on its secrets.
# All nodes of a cluster need the same secrets.

[server:main]
host = {host}
# 8888, unless --port sets another one.
port = %(http_port)s


[app:main]
use = egg:kinto

# The folder for all data. %(here)s is the folder of this file.
quinto.data_dir = {data}

# Features
#
# kinto.readonly = false
# kinto.batch_max_requests = 25
# kinto.paginate_by =
# kinto.storage_max_fetch_size = 10000
# If a collection has a schema, records that do not fit are refused.
kinto.experimental_collection_schema_validation = true
# /permissions lists what a user is allowed to do. The admin page needs it.
kinto.experimental_permissions_endpoint = true

# Plugins. To add one, write its name below the others.
#
kinto.includes = kinto.plugins.default_bucket
                 kinto.plugins.accounts
                 kinto.plugins.history
                 kinto.plugins.admin
                 kinto_attachment
                 quinto.people

# Storage: durable and replicated by default. There is no database to set up, and no separate
# store for permissions and cache.
#
{storage}

# Authentication
#
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
kinto.userid_hmac_secret = {userid_secret}
# The ids of default buckets depend on this secret.
kinto.default_bucket_hmac_secret = {bucket_secret}
# Who can create accounts. With system.Everyone, strangers can sign up.
kinto.account_create_principals = {sign_up}
# For trying quinto out: anybody on this machine can sign up, also by logging in with a new name.
# It has no effect on a node that others can reach.
{first_use} = true
# How many characters a new password needs, unless a login can create accounts.
quinto.password_min_length = 12
quinto.hide_password_hashes = true
# A link confirms an address only together with the password or a session of the account.
quinto.confirm_needs_credentials = true

# Mails to users: confirmed addresses, forgotten passwords, invitations. Their links lead to your
# application. See docs/how-to/let-people-sign-up.md.
#
# quinto.app_urls = https://app.example.com/
# kinto.mail.default_sender = My application <hello@example.com>
# kinto.mail.host = smtp.example.com
# With this line, nobody can sign in before the address is confirmed.
# kinto.account_validation = true

# Permissions
#
# The administrator sees and changes all data and accounts, and runs the cluster. Create this
# account with: quinto create-user -u admin
quinto.admin_principals = account:admin
quinto.cluster_principals = account:admin
quinto.hooks_principals = account:admin
kinto.account_read_principals = account:admin
kinto.account_write_principals = account:admin
# Who can create buckets, besides the personal one that each user has.
kinto.bucket_create_principals = {creators}
# A file needs the right to read its record. With "public", its URL is enough.
quinto.attachments_access = record

# Limits
#
# What each user can store, in bytes of data and of files. Administrators have no quota of data.
quinto.quota_user_buckets = 100
quinto.quota_user_bytes = 1000000000
quinto.attachments_user_bytes = 2000000000
# What any one bucket can store, also an administrator's. Histories get the room that is left.
quinto.quota_bucket_bytes = 10000000000

# Logs and metrics: see docs/how-to/monitor.md.
#
# quinto.log_level = info
# quinto.log_format = json
# quinto.metrics_address = 127.0.0.1:9888

# Notifications: webhooks, signed as Standard Webhooks.
#
# kinto.event_listeners = hook
# kinto.event_listeners.hook.use = quinto.webhook
# kinto.event_listeners.hook.url = https://example.com/hook
# kinto.event_listeners.hook.secret = whsec_…
# kinto.event_listeners.hook.actions = create update delete
# kinto.event_listeners.hook.resources = record

# Several nodes. Each one needs its own data folder, addresses and name, so flags are easier:
# see docs/how-to/run-three-nodes.md.
#
# quinto.cluster = 127.0.0.1:7881
# quinto.gossip = 127.0.0.1:7981
# quinto.join = 127.0.0.1:7981 127.0.0.1:7982 127.0.0.1:7983
# quinto.expect = 3

# Behind a proxy: the scheme and host that clients use.
#
# kinto.http_scheme = https
# kinto.http_host = kinto.example.com

# Values that the service sends to clients.
#
# kinto.project_name = kinto
# kinto.error_info_link = https://github.com/Kinto/kinto/issues/
# kinto.retry_after_seconds = 3
# kinto.backoff =
`
