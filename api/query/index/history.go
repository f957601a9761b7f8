package index

import (
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// historyIndexes are the indexes that a history can have. Nobody declares them. A node builds one
// when a query could use it, so that writes do not pay for a history that nobody reads. The last
// two are only needed with imported entries, which fsm.View.HistoryOf does not find.
var historyIndexes = []Def{
	{Name: "resource_name", Fields: []string{"resource_name"}},
	{Name: "collection_id", Fields: []string{"collection_id"}},
	{Name: "record_id", Fields: []string{"record_id"}},
	{Name: "uri", Fields: []string{"uri"}},
}

func isHistory(list fsm.Path) bool {
	return list.ID() == fsm.HistoryName && list.Parent() == "/buckets"
}

func isCollections(list fsm.Path) bool {
	return list.ID() == "collections" && list.Parent() == "/buckets"
}

func isRecords(list fsm.Path) bool { return list.ID() == "records" && isCollections(list.Parent()) }

// entryValue returns a field of the entry about the object at target, as plugins/history shows it.
// The rows must stay right while that plugin is switched off, so it cannot be asked.
func entryValue(target fsm.Path, field string) canon.Value {
	switch field {
	case "uri":
		return canon.AppendString(nil, string(target))
	case "resource_name":
		return canon.AppendString(nil, strings.TrimSuffix(target.List().ID(), "s"))
	}
	for p := target; p != ""; p = p.Parent() {
		if strings.TrimSuffix(p.List().ID(), "s") == strings.TrimSuffix(field, "_id") {
			return canon.AppendString(nil, p.ID())
		}
	}
	return nil
}
