package sharedconfig

import (
	"maps"
	"strings"
)

// all returns all keys of a record. Release 0.10.0 stored those of addedInFormat17 in Later.
func (r record) all() Keys {
	all := Keys{}
	maps.Copy(all, r.Keys)
	maps.Copy(all, r.Later)
	return all
}

// addedKeysFormat is the data format from which nodes also compare the keys of addedInFormat17.
const addedKeysFormat = 17

func addedInFormat17(key string) bool {
	section, _, _ := strings.Cut(key, ".")
	return section == "api" || section == "audit" || section == "lists"
}

// ComparedIn returns the keys that a fleet with this format compares. An older state, such as that of a backup, lacks the others.
func (k Keys) ComparedIn(format uint32) Keys {
	compared := Keys{}
	for key, value := range k {
		if format >= addedKeysFormat || !addedInFormat17(key) {
			compared[key] = value
		}
	}
	return compared
}
