package command

import "github.com/coreos/go-systemd/v22/daemon"

// What a node tells systemd about itself, as in sd_notify(3). A member of a cluster has started
// before it is ready. Otherwise the start of the first node would wait for the others, and fail.
const (
	stateWaiting  = daemon.SdNotifyReady + "\nSTATUS=waiting for the other nodes"
	stateReady    = daemon.SdNotifyReady + "\nSTATUS=started"
	stateStopping = daemon.SdNotifyStopping + "\nSTATUS=stopping"
)

// tellSystemd does nothing unless the node is a service of the type notify.
func tellSystemd(state string) { _, _ = daemon.SdNotify(false, state) } // systemd notices by itself
