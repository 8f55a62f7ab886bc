package tunnel

// InProcess makes a tunnel use wireguard-go, also where the kernel has WireGuard.
func (o Options) InProcess() Options {
	o.inProcess = true
	return o
}
