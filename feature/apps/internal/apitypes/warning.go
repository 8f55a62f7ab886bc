package apitypes

import (
	"fmt"
	"strings"
)

// The values of AppWarning.Code.
const (
	WarnFilesLost     = "files_lost"
	WarnFolderNotKept = "folder_not_kept"
	WarnFilesHidden   = "files_hidden"
	WarnFilesRemain   = "files_remain"
	WarnVolumeReused  = "volume_reused"
	WarnVolumeGrows   = "volume_grows"
)

// AppWarning is something about an app's files that its owner may not expect.
type AppWarning struct {
	Code  string   `json:"code" enum:"files_lost,folder_not_kept,files_hidden,files_remain,volume_reused,volume_grows" doc:"files_lost: the new app has no volume. folder_not_kept: the volume lacks folders that the image declares. files_hidden: the volume hides files that the image has changed. files_remain: the volume keeps files that the image no longer has. volume_reused, volume_grows: the new app takes over a kept volume, and enlarges it"`
	Text  string   `json:"text"`
	Paths []string `json:"paths,omitempty" doc:"The first few files or folders that it is about"`
	Count int      `json:"count,omitempty" doc:"How many there are; missing if that is unknown"`
}

// PathList returns the first few of count paths for people.
func PathList(first []string, count int) string {
	var quoted []string
	for _, path := range first {
		quoted = append(quoted, fmt.Sprintf("%q", path))
	}
	if count > len(first) {
		return fmt.Sprintf("%s and %d more", strings.Join(quoted, ", "), count-len(first))
	}
	return strings.Join(quoted, ", ")
}
