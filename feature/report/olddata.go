package report

// lacksBaseline reports whether a case was stored before cases had a baseline and a reason. Such a case was confirmed by the lowest level,
// and is watched by that level.
func (c *storedCase) lacksBaseline() bool { return c.Case.Why == "" }
