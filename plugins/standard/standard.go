// Package standard registers all plugins that come with quinto. Import it for that effect:
//
//	import _ "quinto/plugins/standard"
//
// The settings decide which of them a node uses. For a smaller program, import single plugins
// instead. No other package of the program may import a plugin. Its API is stable.
package standard

import (
	// Each of them registers itself.
	_ "quinto/plugins/accounts"
	_ "quinto/plugins/accounts/people"
	_ "quinto/plugins/admin"
	_ "quinto/plugins/changes"
	_ "quinto/plugins/constraints"
	_ "quinto/plugins/counters"
	_ "quinto/plugins/defaultbucket"
	_ "quinto/plugins/exec"
	_ "quinto/plugins/flush"
	_ "quinto/plugins/gatekeeper"
	_ "quinto/plugins/history"
	_ "quinto/plugins/mail"
	_ "quinto/plugins/openid"
	_ "quinto/plugins/prometheus"
	_ "quinto/plugins/push"
	_ "quinto/plugins/queue"
	_ "quinto/plugins/rules"
	_ "quinto/plugins/signer"
	_ "quinto/plugins/slack"
	_ "quinto/plugins/statsd"
	_ "quinto/plugins/webhook"
)
