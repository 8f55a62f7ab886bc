<?php

// The connection to Palisade, for the hooks and the receiver of webhooks beside this file.
// Copy config.sample.php to config.php, and edit the copy. An upgrade replaces only the sample.
return [
    // Several nodes: the next one is asked if one does not answer.
    'servers' => ['https://192.0.2.1:8440', 'https://192.0.2.2:8440'],
    // palisade token create billing --role billing > billing.token
    'token' => '',
    // palisade keys ca show --pem > palisade-ca.pem
    'ca' => __DIR__ . '/palisade-ca.pem',

    // "redirect" shows visitors the page that says what is due; "drop" cuts the VM off.
    'kind' => 'redirect',
    // true: a suspended service that is cancelled stays blocked until its VM is deleted. false: it is unblocked.
    'keep_debtors_blocked' => true,
    // How many seconds a payment or another web request waits for the fleet in total. The next cron job does the rest.
    'event_timeout' => 5,

    // The panel whose module creates your VMs: 'proxmox', or in WHMCS also 'virtfusion'.
    // See docs/guides/panels.md, also for other panels.
    // "php check.php" in this folder shows what would be blocked.
    'panel' => '',

    // Without a panel, the module does nothing until the next three are set.
    // The numbers of the products that are VMs, for example [3, 4]. Services of other products are never touched.
    'products' => [],
    // Where staff or the panel's module keeps the VM of a service. Customers must not be able to write it.
    // WHMCS: the name of a custom field that is "Admin Only", such as 'vmid', or 'dedicatedip'. FOSSBilling: a name in the order's meta data.
    // Or your own function, which gets the number of the service: static fn (int $service): string => ...
    'field' => '',
    // What the field has: the VM's 'id', 'name' or 'address'. It is never tried as anything else.
    'by' => '',
    // What Palisade's ids have before the value of the field: 'pve-' for Proxmox VE, 'ct-' for OpenVZ. "palisade vm ls" shows the ids.
    // If it differs between servers, name each: [1 => 'pve-', 2 => 'pve-5d41402a-']. The keys are the servers' numbers in WHMCS, and in
    // FOSSBilling the values of 'server' in the orders' meta data, or with a panel the servers' numbers.
    'vm_prefix' => '',
    // What the owners of VMs have before the number of the client, such as 'acct-'. A VM of another owner is refused.
    'account_prefix' => '',

    // true: the client of a service becomes the owner of its VM, unless your platform names owners. Blocks of that account then apply to
    // the VM. "php check.php --owners" shows what would be set. With 'by' => 'name', it needs "palisade billing trust-names".
    'set_owners' => true,
    // The fields with a service's addresses, named like 'field'. Searches and abuse reports then find the VM. Customers must not be able
    // to write them. For WHMCS: ['dedicatedip', 'assignedips']. Your own function must throw if it fails: '' removes the addresses.
    'address_fields' => [],

    // true: each cron job sends the name, e-mail address and language of the clients who have a VM, so that staff see their names and
    // Palisade can write to them. docs/guides/accounts.md says where this personal data is kept.
    'send_contacts' => true,

    // The traffic quotas of products, by their numbers; each cron job sets those that differ. See docs/guides/quotas.md. For example:
    //     3 => ['bytes' => 2 * 10 ** 12, 'counts' => 'out', 'then' => 'limit', 'bits_per_second' => 10 ** 7],
    // Or your own function, which gets the number of the service and can return its billing day, too: static fn (int $service): ?array => ...
    // A quota that the module has set is removed when its service ends, or its product has none. So if your function
    // fails, it must throw, and not return null.
    'quotas' => [],

    // Only for WHMCS: 'out', 'in', 'both' or 'larger' writes that traffic into each service's bandwidth usage, FROM WHICH WHMCS BILLS OVERAGE.
    // A product with a quota counts the directions of its quota. Read "Overage in WHMCS" in docs/guides/billing.md first.
    'usage' => false,

    // So many services may vanish from the database at once. If more do, and they are more than half, their blocks and quotas stay, because
    // the database may be broken. Payments are never limited.
    'allow_lifting' => 5,

    // For the receiver of webhooks: the secret of the recipient in Palisade, and what to do with each event.
    'webhook_secret' => '',
    'on_event' => static function (array $event): void {
        error_log('Palisade: ' . json_encode($event));
    },
];
