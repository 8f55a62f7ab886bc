package wire

// LibvirtHook is what libvirt's hook tells the agent of its node, on the Unix socket.
type LibvirtHook struct {
	Guest     string `json:"guest" maxLength:"255" doc:"Name of the domain"`
	Operation string `json:"operation" enum:"migrate,prepare,release" doc:"migrate: the VM wants to migrate to this node. prepare: it is about to start here. release: it has ended here, or never arrived"`
	XML       string `json:"xml" maxLength:"900000" doc:"The domain, as libvirt gives it"`
}

// The values of LibvirtAnswer.State.
const (
	HookArmed    = "armed"     // the kernel has all blocks that apply to the VM, as was checked by reading them back
	HookNotReady = "not_ready" // the node may not know all blocks
	HookRefused  = "refused"   // the kernel lacks a block that applies, a feature is not ready for the VM, or its XML can't be read
	HookNoted    = "noted"     // the hook only reported something, and needs no permission
)

// LibvirtAnswer reports whether the VM may migrate to this node. For prepare and release, Allow is always true.
type LibvirtAnswer struct {
	Allow  bool   `json:"allow"`
	State  string `json:"state" enum:"armed,not_ready,refused,noted" doc:"armed: the kernel has all blocks that apply to the VM, which was checked by reading them back. not_ready: the node may not know all blocks; its configuration decides whether the VM may come. refused: the kernel lacks a block, or the VM's XML can't be read"`
	Reason string `json:"reason,omitempty" doc:"For people"`
}
