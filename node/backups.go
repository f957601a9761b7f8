package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"quinto/fsm"
	"quinto/node/backup"
	"quinto/plugins"
)

// Backups over HTTP. One node makes the archives, and perhaps only it reaches their place. So every
// other node asks that one.

// shownArchives limits the archives in a BackupReport.
const shownArchives = 1000

var (
	errNoArchive = errors.New("there is no such archive")
	errNotNow    = errors.New("this cannot be done now")
)

// BackupReport is the answer of GET /__backups__.
type BackupReport struct {
	BackupState
	// Node is the node that makes the archives. This report and its counts are from there.
	Node string `json:"node"`
	// Making means that an archive is being made, or is about to be.
	Making bool `json:"making"`
	// Checking is the archive that is being checked; empty: none.
	Checking string `json:"checking"`
	// Archives has the newest archives of this cluster, the newest first.
	Archives []ShownArchive `json:"archives"`
	// Windows are the times that can be restored, the latest last.
	Windows []backup.Window `json:"windows"`
}

// ShownArchive is one archive in a BackupReport.
type ShownArchive struct {
	backup.Row
	// Check is the result of the last check since the node's start; nil: there was none. Each
	// archive was also checked when it was made.
	Check *ArchiveCheck `json:"check,omitempty"`
}

// ArchiveCheck says when every byte of an archive was read, and what was wrong.
type ArchiveCheck struct {
	Time  fsm.Timestamp `json:"time"`  // ms
	Fault string        `json:"fault"` // empty: the archive is undamaged
}

// backupRPC is what a node asks the one that makes the archives. New fields can be added.
type backupRPC struct {
	Do   string `json:"do"` // one of the constants below
	Name string `json:"name,omitempty"`
}

const (
	askReport = "report"
	askMake   = "make"
	askVerify = "verify"
)

// backupAnswer is the answer to a backupRPC.
type backupAnswer struct {
	Report   *BackupReport `json:"report,omitempty"`
	NotFound string        `json:"not_found,omitempty"` // the command was refused with errNoArchive
	NotNow   string        `json:"not_now,omitempty"`   // the command was refused with errNotNow
	Unsure   string        `json:"unsure,omitempty"`    // the command was taken, but may get lost
}

// archiver returns the name of the node that makes the archives, as far as this one knows.
func (n *Node) archiver() string {
	if name := n.config.Backup.Node; name != "" {
		return name
	}
	if leader, ok := n.cluster.Leader(); ok {
		return leader.Name
	}
	return n.name
}

// absentArchiver returns an error if name, the value of quinto.backup_node, is not a member. A node
// that is not ready may not know all members.
func (n *Node) absentArchiver(name string) error {
	if name != "" && n.cluster.Ready() == nil && !slices.Contains(slices.Concat(n.cluster.MemberNames()), name) {
		return fmt.Errorf("quinto.backup_node names %s, which is not a member of the cluster", name)
	}
	return nil
}

// askArchiver asks the node that makes the archives. If the settings name one that is no member, the
// report only says that. Errors are errNoArchive, errNotNow, and those of cluster.Node.Call.
func (n *Node) askArchiver(ctx context.Context, q backupRPC) (*BackupReport, string, error) {
	name := n.archiver()
	if err := n.absentArchiver(n.config.Backup.Node); err != nil && q.Do == askReport {
		state := BackupState{To: n.backups.status().To, Error: err.Error()}
		return &BackupReport{BackupState: state, Node: name, Archives: []ShownArchive{}, Windows: []backup.Window{}}, name, nil
	} else if err != nil {
		return nil, name, fmt.Errorf("%w: %w", errNotNow, err)
	}
	request, err := json.Marshal(q)
	if err != nil {
		return nil, name, err
	}
	text, err := n.cluster.Call(ctx, name, request)
	if err != nil {
		return nil, name, err
	}
	var a backupAnswer
	if err := json.Unmarshal(text, &a); err != nil {
		return nil, name, err
	}
	switch {
	case a.NotFound != "":
		err = fmt.Errorf("%w: %s", errNoArchive, a.NotFound)
	case a.NotNow != "":
		err = fmt.Errorf("%w: %s", errNotNow, a.NotNow)
	case a.Unsure != "":
		err = fmt.Errorf("%w: %s", fsm.ErrUnknownOutcome, a.Unsure)
	}
	return a.Report, name, err
}

// answerBackups answers a backupRPC on the node that makes the archives.
func (n *Node) answerBackups(ctx context.Context, request []byte) ([]byte, error) {
	var q backupRPC
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	var a backupAnswer
	switch {
	case q.Do == askReport:
		a.Report = n.backupReport(ctx)
	case n.backups == nil:
		a.NotNow = fmt.Sprintf("quinto.backup_to is empty on %s, so there is no place for archives", n.name)
	case q.Do == askMake && !n.backups.mine():
		a.NotNow = n.name + " no longer makes the archives: try again"
	case q.Do == askMake:
		if err := n.backups.request(ctx); err != nil {
			a.Unsure = fmt.Sprintf("%s tries to make the archive, but the request may not be stored, and is then lost if the leader changes: %s", n.name, OneLine(err))
		}
	case q.Do == askVerify:
		if _, err := backup.HeadIn(ctx, n.backups.place, q.Name); errors.Is(err, backup.ErrNone) {
			a.NotFound = q.Name
		} else if other, ok := n.backups.beginCheck(q.Name); !ok {
			a.NotNow = other + " is being checked"
		}
	default:
		return nil, fmt.Errorf("%q comes from a newer version", q.Do)
	}
	return json.Marshal(a)
}

func (n *Node) backupsView(ctx context.Context, _ *plugins.RouteRequest) (any, error) {
	report, _, err := n.askArchiver(ctx, backupRPC{Do: askReport})
	return report, err
}

func (n *Node) backupCommand(ctx context.Context, r *plugins.RouteRequest) (any, error) {
	return n.commandArchiver(ctx, r, backupRPC{Do: askMake})
}

func (n *Node) verifyCommand(ctx context.Context, r *plugins.RouteRequest) (any, error) {
	return n.commandArchiver(ctx, r, backupRPC{Do: askVerify, Name: r.Params["name"]})
}

func (n *Node) commandArchiver(ctx context.Context, r *plugins.RouteRequest, q backupRPC) (any, error) {
	if err := r.DecodeCommand(&struct{}{}, ""); err != nil {
		return nil, err
	}
	if _, ok := backup.MadeAt(q.Name); q.Name != "" && !ok { // it could be a path
		return nil, errNoArchive
	}
	_, node, err := n.askArchiver(ctx, q)
	n.logCommand(r, q.Do+" backup", q.Name, "begun by "+node, err)
	return map[string]string{"node": node}, err
}

// backupReport describes the archives. If their place cannot be read, Error says why.
func (n *Node) backupReport(ctx context.Context) *BackupReport {
	s := n.backups
	r := &BackupReport{BackupState: s.status(), Node: n.name, Archives: []ShownArchive{}, Windows: []backup.Window{}}
	if s == nil {
		return r
	}
	r.Log = n.archive.status()
	cluster := n.state.ClusterID()
	rows, _, err := backup.List(ctx, s.place)
	if err != nil {
		r.Error = OneLine(err)
	}
	rows = slices.DeleteFunc(rows, func(row backup.Row) bool { return !backup.OfCluster(row.Name, cluster) })
	r.Windows = backup.Windows(rows)
	asked := s.isAsked()
	s.mu.Lock()
	defer s.mu.Unlock()
	// This report may lack an attempt that has ended meanwhile. The next one has it.
	ended := s.state.Made != r.Made || s.state.Failed != r.Failed
	r.Making, r.Checking = s.busy || asked || ended, s.checking
	for _, row := range slices.Backward(rows[max(0, len(rows)-shownArchives):]) {
		shown := ShownArchive{Row: row}
		if c, ok := s.checks[row.Name]; ok {
			shown.Check = &c
		}
		r.Archives = append(r.Archives, shown)
	}
	return r
}

// beginCheck has an archive checked in the background. It returns false, and the name of another
// archive, if that one is being checked.
func (s *scheduler) beginCheck(name string) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checking != "" {
		return s.checking, s.checking == name
	}
	s.checking = name
	s.toCheck <- name // has room for one, and there is only one at a time
	return name, true
}

// check reads the archives that beginCheck names.
func (s *scheduler) check(ctx context.Context) {
	for {
		select {
		case name := <-s.toCheck:
			err := s.fileArchive().Check(ctx, name)
			if ctx.Err() != nil {
				return
			}
			s.mu.Lock()
			s.checking = ""
			s.checks[name] = checked(err)
			s.mu.Unlock()
			if err != nil {
				s.log.Error("an archive is damaged", "name", name, "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func checked(err error) ArchiveCheck {
	c := ArchiveCheck{Time: fsm.Timestamp(time.Now().UnixMilli())}
	if err != nil {
		c.Fault = OneLine(err)
	}
	return c
}
