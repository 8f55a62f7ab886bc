<domain type='kvm' id='12' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>db-3</name>
  <uuid>C7A5FDBD-CDAF-9455-926A-D65C16DB1809</uuid>
  <metadata>
    <nova:instance xmlns:nova="http://openstack.org/xmlns/libvirt/nova/1.1"><nova:name>db</nova:name></nova:instance>
  </metadata>
  <memory unit='KiB'>4194304</memory>
  <vcpu placement='static'>4</vcpu>
  <devices>
    <emulator>/usr/bin/kvm</emulator>
    <interface type='direct'>
      <mac address='FA:16:3E:00:00:01'/>
      <source dev='enp1s0f0' mode='bridge'/>
      <target dev='macvtap0'/>
      <model type='virtio'/>
    </interface>
    <interface type='hostdev' managed='yes'>
      <mac address='fa:16:3e:00:00:02'/>
      <source><address type='pci' domain='0x0000' bus='0x03' slot='0x10' function='0x1'/></source>
      <vlan><tag id='42'/></vlan>
    </interface>
    <interface type='vhostuser'>
      <mac address='fa:16:3e:00:00:03'/>
      <source type='unix' path='/run/openvswitch/vhu1' mode='server'/>
      <target dev='vhu1'/>
      <model type='virtio'/>
    </interface>
    <interface type='network'>
      <mac address='fa:16:3e:00:00:04'/>
      <source network='default' portid='8f0cf0a3-8d5b-4b1c-8f1a-5d1d9d7b0a11' bridge='virbr0'/>
      <target dev='vnet12'/>
      <ip address='192.0.2.33' family='ipv4' prefix='24'/>
      <ip address='fe80::1%eth0' family='ipv6'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap9'/>
    </interface>
  </devices>
</domain>
