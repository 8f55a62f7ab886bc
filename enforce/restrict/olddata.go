package restrict

// membersFromMeasures converts a record of 0.11, which had a measure with the NICs of its VM for each pair of a block and a VM. These
// measures stay valid as those of single VMs.
func (r *record[T]) membersFromMeasures() {
	members := map[string]*Member{}
	for i := range r.Measures {
		if m := &r.Measures[i]; m.VM != "" {
			members[m.VM], m.Ahead = &Member{VM: m.VM, Ahead: m.Ahead, Index: m.Index}, nil
		}
	}
	r.Members = withChanges(nil, members)
}
