package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// The admin channel is HTTP on a Unix socket in the data folder
// (docs/adr/0010-admin-channel.md). There is no password, because anybody who can open the
// socket already has access to the node's files. Its folder is only open to the owner.
const (
	adminFolder      = "admin"  // in the data folder, mode 0700
	adminSocket      = "socket" // in adminFolder
	adminHeadTimeout = 10 * time.Second
	adminConflicts   = 10  // attempts to plan one write before it fails
	maxSocketPath    = 100 // sun_path has 104 to 108 bytes, depending on the system
	maxAdminRequest  = 16 << 20
	adminUser        = plugins.LocalAdministrator // the user id in events
)

// The calls of the admin channel, named after the commands that make them. The names must never
// change, because a command may be older or newer than the node that it asks. The command of a
// plugin is a call too: it takes its arguments, and answers with the line to print.
const (
	CallFlushCache   = "flush-cache"     // no input, no answer
	CallPurgeDeleted = "purge-deleted"   // PurgeRequest, PurgeAnswer
	CallLockUser     = "lock-user"       // LockRequest, Ended
	CallUnlockUser   = "unlock-user"     // LockRequest, no answer
	CallLockedUsers  = "locked-users"    // no input, a list of Lockout
	CallFreeze       = "freeze"          // cells.Freeze, no answer
	CallUnfreeze     = "unfreeze"        // cells.Freeze, no answer
	CallFrozen       = "frozen"          // no input, a list of cells.Freeze
	CallCheckFiles   = "check-files"     // FilesCheck, files.Report
	CallKinds        = "kinds"           // no input, the plurals of all kinds
	CallImport       = "import"          // importexport.Batch, importexport.Done
	CallExport       = "export"          // ExportRequest, lines of JSON
	CallSurvey       = "import-survey"   // importexport.Survey, a importexport.Held for each list
	CallImportFile   = "import-file"     // FileRequest and the bytes, importexport.FileDone
	CallExportFile   = "export-file"     // files.File, its bytes
	CallReadRecords  = "read-records"    // RecordsRequest, lines of JSON
	CallWriteRecords = "write-records"   // RecordWrites, RecordsDone
	CallRequest      = "request"         // model.Request, model.Response
	CallReady        = "ready"           // no input, no output; it fails unless the node is ready
	CallStatus       = "cluster-status"  // no input, api.ClusterStatus
	CallHash         = "cluster-hash"    // no input, HashReport
	CallMembers      = "cluster-members" // no input, MemberList
	CallChange       = "cluster-change"  // membership.Change, a ChangeStep for each step
	CallBackup       = "backup"          // BackupRequest, the archive
	CallBackupStatus = "backup-status"   // no input, BackupState
	CallHooks        = "hooks"           // dispatch.Command, dispatch.Answer
	CallProfile      = "profile"         // ProfileRequest, the bytes of the profile
	CallLink         = "admin"           // LinkRequest, Link
	CallReload       = "reload"          // no input, config.Changes
)

// adminCall is one call that a command can make. run reads the input and writes the answer. An
// error before the first byte of the answer is sent to the command as text. A later error cuts
// the answer off. The caller owns the node, so there are no permissions to check.
type adminCall struct {
	name string
	run  func(ctx context.Context, n *Node, in io.Reader, out io.Writer) error
}

// adminCalls returns all calls. To add one, add a row.
func adminCalls() []adminCall {
	return []adminCall{flushCacheCall, purgeDeletedCall, lockUserCall, unlockUserCall, lockedUsersCall,
		checkFilesCall, kindsCall, importCall, surveyCall, exportCall, importFileCall, exportFileCall,
		readRecordsCall, writeRecordsCall, requestCall, freezeCall, unfreezeCall, frozenCall,
		readyCall, clusterStatusCall, clusterHashCall, clusterMembersCall, clusterChangeCall, backupCall, backupStatusCall, hooksCall, profileCall, linkCall, reloadCall}
}

// IsCall reports whether the node has a call of its own with this name.
func IsCall(name string) bool {
	return slices.ContainsFunc(adminCalls(), func(c adminCall) bool { return c.name == name })
}

func (n *Node) findCall(name string) (adminCall, bool) {
	for _, c := range adminCalls() {
		if c.name == name {
			return c, true
		}
	}
	c, ok := n.pluginCommand(name)
	return pluginCall(c), ok
}

// callWith returns a call whose input is a Q in JSON.
func callWith[Q any](name string, run func(ctx context.Context, n *Node, q Q, out io.Writer) error) adminCall {
	return adminCall{name: name, run: func(ctx context.Context, n *Node, in io.Reader, out io.Writer) error {
		var q Q
		d := json.NewDecoder(io.LimitReader(in, maxAdminRequest))
		d.DisallowUnknownFields()
		if err := d.Decode(&q); err != nil {
			return fmt.Errorf("the command has another version than the node: %w", err)
		}
		return run(ctx, n, q, out)
	}}
}

// Write replicates the operations that plan returns for the current state, from any node. If
// what plan read has changed before they are applied, plan runs again, so it must have no
// effects of its own. Without operations, nothing is written.
func (n *Node) Write(ctx context.Context, plan func(v *fsm.View) ([]fsm.Op, error)) (fsm.Revision, error) {
	return n.adminPropose(ctx, false, plan)
}

// adminPropose is like Write. With quiet, notifiers are not told about the changes.
func (n *Node) adminPropose(ctx context.Context, quiet bool, plan func(v *fsm.View) ([]fsm.Op, error)) (fsm.Revision, error) {
	for range adminConflicts {
		t, revision, err := n.adminPlan(ctx, plan)
		t.Quiet = quiet
		if err != nil || len(t.Ops) == 0 {
			return revision, err
		}
		out, err := n.cluster.ProposeAnywhere(ctx, t)
		if err != nil || !out.Conflict {
			return out.Revision, err
		}
	}
	return 0, errContended
}

var errContended = fmt.Errorf("%w: other clients keep writing the same objects", fsm.ErrOverloaded)

func (n *Node) adminPlan(ctx context.Context, plan func(v *fsm.View) ([]fsm.Op, error)) (fsm.Txn, fsm.Revision, error) {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return fsm.Txn{}, 0, err
	}
	defer v.Close()
	v.Record()
	ops, err := plan(v)
	if err == nil {
		err = v.CheckFrozen(ops)
	}
	return fsm.Txn{UserID: adminUser, Now: n.cluster.Now(), Compares: v.Reads(), Ops: ops}, v.Revision(), err
}

// adminServer serves the admin channel of one node.
type adminServer struct {
	server   *http.Server
	listener net.Listener
	folder   *os.File
	done     chan struct{}
}

// serveAdmin opens the socket in the data folder, which this process must already own. It
// replaces a socket that a killed process left behind.
func serveAdmin(n *Node, dataDir string, log *slog.Logger) (*adminServer, error) {
	dir := filepath.Join(dataDir, adminFolder)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := os.Chmod(dir, 0o700); err != nil { // a copied folder may have other permissions
		return nil, err
	}
	path, folder, err := socketPath(dir)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(err, folder.Close())
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	a := &adminServer{listener: ln, folder: folder, done: make(chan struct{})}
	a.server = &http.Server{
		Handler: adminHandler(n), ReadHeaderTimeout: adminHeadTimeout,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, callerKey{}, callerOf(c))
		},
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	go func() {
		defer close(a.done)
		_ = a.server.Serve(ln) // ends with close
	}()
	return a, nil
}

// socketPath returns a path for the socket that is short enough for the system. For a folder
// with a long path, it goes through an open handle of the folder, if the system supports that.
func socketPath(dir string) (string, *os.File, error) {
	folder, err := os.Open(dir)
	if err != nil {
		return "", nil, err
	}
	path := filepath.Join(dir, adminSocket)
	if len(path) > maxSocketPath {
		if runtime.GOOS != "linux" {
			return "", nil, errors.Join(fmt.Errorf("%s: this path is too long for a socket: choose a data folder with a shorter path", path), folder.Close())
		}
		path = fmt.Sprintf("/proc/self/fd/%d/%s", folder.Fd(), adminSocket)
	}
	return path, folder, nil
}

func (a *adminServer) close(ctx context.Context, log *slog.Logger) error {
	if a == nil {
		return nil
	}
	err := a.server.Shutdown(ctx)
	if err != nil {
		log.Warn("some commands were cut off", "error", err)
		err = a.server.Close()
	}
	<-a.done
	return errors.Join(err, a.folder.Close())
}

func adminHandler(n *Node) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call, ok := n.findCall(filepath.Base(r.URL.Path))
		if !ok || r.Method != http.MethodPost {
			http.Error(w, "the running node does not know this command: it has another version, or was started without the plugin", http.StatusNotFound)
			return
		}
		out := &adminAnswer{w: w}
		by, _ := r.Context().Value(callerKey{}).(caller)
		if err := n.runCall(WithCommand(r.Context(), r.Header.Get(commandHeader)), call, by, r.Body, out); err != nil {
			n.log.Warn("admin command failed", "command", call.name, "error", err)
			if out.begun {
				panic(http.ErrAbortHandler) // the only way to show that the answer is incomplete
			}
			http.Error(w, OneLine(err), http.StatusUnprocessableEntity)
		}
	})
}

// adminAnswer remembers whether anything was written.
type adminAnswer struct {
	w     http.ResponseWriter
	begun bool
}

// Write writes to the command.
func (a *adminAnswer) Write(p []byte) (int, error) {
	a.begun = true
	return a.w.Write(p)
}

// Flush sends what was written so far, so that a command can show progress.
func (a *adminAnswer) Flush() {
	if f, ok := a.w.(http.Flusher); ok {
		f.Flush()
	}
}
