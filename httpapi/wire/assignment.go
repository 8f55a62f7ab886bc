package wire

// AssignedAddress is an address or prefix that a platform has given to a VM.
type AssignedAddress struct {
	Address string `json:"address" example:"203.0.113.50"`
	Source  string `json:"source" doc:"hypervisor, neutron or billing"`
	Use     string `json:"use" doc:"nic: on the VM's interface. translated: by NAT. allowed: it only passes anti-spoofing"`
	Trusted bool   `json:"trusted,omitempty" doc:"An address from billing that gives anti-spoofing and the suspension page"`
}
