package incus

// deletedIDs returns the ids of this node's previous instances that no member of the cluster has any more. A standalone server can't tell:
// it also deletes an instance that it has moved to another server.
func (k knownVMs) deletedIDs(all, previous []instance) (ids []string) {
	if !k.clustered {
		return nil
	}
	// A rename or a move keeps the UUID, a restored snapshot keeps the fingerprint, and an unreadable instance has only its name.
	traces := map[string]bool{}
	for _, in := range all {
		traces[in.uuid()], traces[in.fingerprint()] = true, true
		if in.uuid() == "" {
			traces[in.Project+"/"+in.Name] = true
		}
	}
	delete(traces, "")
	for _, in := range previous {
		exists := traces[in.uuid()] || traces[in.fingerprint()] || traces[in.Project+"/"+in.Name]
		if in.id != "" && in.uuid() != "" && !in.remote && !exists {
			ids = append(ids, in.id)
		}
	}
	return ids
}
