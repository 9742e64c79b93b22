package traffic

// judgeTargets adds the statuses of the policies whose decoders set [Object.Targets].
func (m *merger) judgeTargets() {
	for _, o := range m.Objects {
		for i, ref := range o.Targets {
			if m.Name == (Name{o.Namespace, ref.Name}) {
				m.statuses = append(m.statuses, Status{Origin: o.Origin, Ref: i, Service: m.Name, Acceptance: m.judge(o, TargetNotFound)})
			}
		}
	}
}
