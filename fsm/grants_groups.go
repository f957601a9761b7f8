package fsm

import "bytes"

// groupsAt returns what the keys of a group begin with, or those of all groups of a bucket.
func groupsAt(root Path) string {
	if isGroup(root) {
		return string(root) + "\x00"
	}
	return string(root) + "/groups/"
}

// ListsNamingGroups calls f for each list in which an object may name the group root in its own
// permissions, or a group of the bucket root, until f returns false. It calls f once for each group.
// The groups need not exist.
func (v *View) ListsNamingGroups(root Path, f func(list Path) bool) error {
	prefix := key(spaceGrantList, groupsAt(root))
	return v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
		_, list, _ := bytes.Cut(k[1:], []byte{0})
		return f(Path(list)), nil
	})
}

// NamingGroups is like ListsNamingGroups, and calls f for the objects of one list.
func (v *View) NamingGroups(list, root Path, f func(object Path) bool) error {
	all := listPrefix(spaceGrant, list)
	prefix := append(all, groupsAt(root)...)
	return v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
		_, rest, _ := bytes.Cut(k[len(all):], []byte{0})
		return v.eachGranted(list, rest, func(id string, _ Revision) bool { return f(list.Child(id)) })
	})
}
