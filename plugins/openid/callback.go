package openid

import (
	"regexp"
	"slices"

	"quinto/plugins"
)

// defaultCallbacks returns the patterns that are trusted unless the settings name others: the admin
// page, and the ports of the user's own machine, on which command-line clients listen.
func defaultCallbacks(s *plugins.Settings) []string {
	all := []string{"http://localhost:*/*", "http://127.0.0.1:*/*"}
	if !slices.Contains(s.List("includes"), plugins.AdminModule) {
		return all
	}
	for _, origin := range append(slices.Clip(s.AdminOrigins), "http://"+plugins.LocalAdminHost+":*") {
		all = append(all, origin+"/v1/admin/*")
	}
	return all
}

// maxCallbackBytes is Kinto's limit.
const maxCallbackBytes = 2048

// urlForm matches the URLs that Kinto accepts, except for a hyphen at the end of
// a label. Whether a URL is trusted is another question.
var urlForm = regexp.MustCompile(`(?i)^((?:http|ftp)s?://)?(?:[^\s:@/]+(?::[^\s:@/]*)?@)?(?:` +
	`(?:0|25[0-5]|2[0-4][0-9]|1[0-9]?[0-9]?|[1-9][0-9]?)(?:\.(?:0|25[0-5]|2[0-4][0-9]|1[0-9]?[0-9]?|[1-9][0-9]?)){3}` +
	`|\[[0-9a-f:.]+\]` +
	`|[a-z\x{a1}-\x{ffff}0-9](?:[a-z\x{a1}-\x{ffff}0-9-]{0,61}[a-z\x{a1}-\x{ffff}0-9])?(?:\.[a-z\x{a1}-\x{ffff}0-9-]{1,63})*` +
	`\.(?:[a-z\x{a1}-\x{ffff}-]{2,63}|xn--[a-z0-9]{1,59})\.?|localhost)(?::[0-9]{1,5})?(?:[/?#]\S*)?$`)
