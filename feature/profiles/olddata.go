package profiles

import "slices"

// isFrozen reports whether staff have set a field without saying how. Before format 17, imports were stored like edits: in SetByStaff, but
// not in Edited.
func (p *profile) isFrozen(name string) bool { return p.SetByStaff.has(name) && !p.Edited.has(name) }

// importedFields returns the fields whose values come from an import. Before format 17, an edit did not remove a field from Imported.
func (p *profile) importedFields() fieldSet { return slices.DeleteFunc(p.Imported, p.SetByStaff.has) }
