<?php

require_once __DIR__ . '/PalisadeModule.php';

/**
 * The presets for 'panel' in config.php. A preset adds to the billing system's services the VMs that the panel's module has stored in its
 * own table, which customers can't write. See docs/guides/panels.md.
 */
final class PalisadePanels implements PalisadeServices
{
    /** Stands for the panel's table in the setting 'field'. No custom field of WHMCS can have this name. */
    private const FIELD = '|panel';

    /**
     * The presets by billing system and name. Their keys are:
     *
     * - module: the name of the panel's module, for error messages
     * - products: a query for the numbers of the module's products
     * - vms: a query for the columns service, server and vm
     * - read: the method that turns such a row into the VM's id or name
     * - by, vm_prefix: the defaults of these settings
     * - servers: a query that counts the servers, if two of them can give the same number to their VMs
     * - unusable_field, instead of all these: the custom field with a number that only the panel knows
     */
    private const PRESETS = [
        'WHMCS' => [
            'proxmox' => [
                'module' => 'Proxmox VE for WHMCS (pvewhmcs)',
                'products' => "SELECT id FROM tblproducts WHERE servertype = 'pvewhmcs'",
                'vms' => 'SELECT h.id AS service, h.server, v.vmid AS vm FROM mod_pvewhmcs_vms v JOIN tblhosting h ON h.id = v.id',
                'read' => 'proxmoxNumber', 'by' => 'id', 'vm_prefix' => 'pve-',
                'servers' => "SELECT COUNT(*) FROM tblservers WHERE type = 'pvewhmcs'",
            ],
            'virtfusion' => [
                'module' => 'VirtFusion Direct (VirtFusionDirect)',
                'products' => "SELECT id FROM tblproducts WHERE servertype = 'VirtFusionDirect'",
                'vms' => 'SELECT h.id AS service, h.server, v.server_id AS vm, v.server_object
                    FROM mod_virtfusion_direct v JOIN tblhosting h ON h.id = v.service_id',
                'read' => 'virtFusionUuid', 'by' => 'name', 'vm_prefix' => '',
            ],
            'virtualizor' => ['unusable_field' => 'vpsid'],
            'solusvm' => ['unusable_field' => 'vserverid'],
        ],
        'FOSSBilling' => [
            'proxmox' => [
                'module' => 'Proxmox (Serviceproxmox)',
                'products' => "SELECT id FROM product WHERE type = 'proxmox'",
                'vms' => "SELECT o.id AS service, v.server_id AS server, v.vmid AS vm
                    FROM service_proxmox v JOIN client_order o ON o.service_id = v.id AND o.service_type = 'proxmox'",
                'read' => 'proxmoxNumber', 'by' => 'id', 'vm_prefix' => 'pve-',
                'servers' => 'SELECT COUNT(*) FROM service_proxmox_server',
            ],
        ],
    ];

    /** Rows are read for so many services at a time, because each of VirtFusion's has a large JSON document. */
    private const CHUNK = 500;

    private array $preset;
    private PalisadeServices $system;
    private PDO $pdo;
    private bool $prefixIsAmbiguous = false;

    private function __construct(array $preset, PalisadeServices $system, PDO $pdo)
    {
        $this->preset = $preset;
        $this->system = $system;
        $this->pdo = $pdo;
    }

    /**
     * Returns the config with the defaults of its panel, and the services with the panel's VMs. Without a panel, both stay as they are.
     *
     * @param string $systemName 'WHMCS' or 'FOSSBilling'
     *
     * @return array{array, PalisadeServices}
     */
    public static function apply(array $config, string $systemName, PalisadeServices $system, PDO $pdo): array
    {
        if (empty($config['panel'])) {
            return [$config, $system];
        }
        $presets = self::PRESETS[$systemName];
        $name = is_string($config['panel']) ? strtolower($config['panel']) : '';
        if (!isset($presets[$name])) {
            $usable = array_keys(array_filter($presets, static fn (array $preset): bool => isset($preset['vms'])));

            throw self::refusal("\"panel\" in config.php is unknown. The presets for $systemName are: " . implode(', ', $usable));
        }
        if (isset($presets[$name]['unusable_field'])) {
            throw self::refusal("there is no safe match for $name. Its field \"{$presets[$name]['unusable_field']}\" has the panel's own "
                . 'number, which Palisade does not see on the nodes. Remove "panel" from config.php, and set "products", "field" and "by"');
        }
        $panel = new self($presets[$name], $system, $pdo);

        return [$panel->withDefaults($config), $panel];
    }

    private function withDefaults(array $config): array
    {
        if (!empty($config['field'])) {
            throw self::refusal('config.php has both "panel" and "field". Remove one of them');
        }
        $config['field'] = self::FIELD;
        $config['by'] = ($config['by'] ?? '') ?: $this->preset['by'];
        if (!in_array($config['by'], ['id', $this->preset['by']], true)) {
            throw self::refusal('"by" in config.php does not fit the panel. Leave it empty');
        }
        if (empty($config['products'])) {
            $config['products'] = $this->query($this->preset['products'])->fetchAll(PDO::FETCH_COLUMN);
        }
        if ($config['products'] === []) {
            throw self::refusal("no product uses the module {$this->preset['module']}");
        }
        if (empty($config['vm_prefix'])) {
            $config['vm_prefix'] = $config['assumed_prefix'] = $this->preset['vm_prefix'];
            $this->prefixIsAmbiguous = isset($this->preset['servers']) && $this->query($this->preset['servers'])->fetchColumn() > 1;
        }

        return $config;
    }

    public function services(array $products, ?string $field, ?int $id): array
    {
        if ($field !== self::FIELD && $field !== 'server') {
            return $this->system->services($products, $field, $id);
        }
        $services = [];
        foreach (array_chunk($this->system->services($products, null, $id), self::CHUNK) as $chunk) {
            $ids = implode(',', array_column($chunk, 'id'));
            $rowsByService = $this->query("SELECT * FROM ({$this->preset['vms']}) panel WHERE service IN ($ids)")
                ->fetchAll(PDO::FETCH_GROUP | PDO::FETCH_ASSOC);
            foreach ($chunk as $service) {
                $rows = $rowsByService[$service['id']] ?? [];
                try {
                    $services[] = ['vm' => $field === 'server' ? (string) ($rows[0]['server'] ?? '') : $this->vmOf($rows)] + $service;
                } catch (UnexpectedValueException $e) { // the fleet keeps the VM that the service had, so payments still take effect
                    $services[] = ['vm' => '', 'error' => $e->getMessage()] + $service;
                }
            }
        }

        return $services;
    }

    public function exists(int $id): bool
    {
        return $this->system->exists($id);
    }

    public function clients(array $ids): array
    {
        return $this->system->clients($ids);
    }

    /** Returns the VM in the rows of one service, or '' if the panel has not created it yet or has deleted it. */
    private function vmOf(array $rows): string
    {
        if (count(array_unique(array_column($rows, 'vm'))) > 1) {
            throw new UnexpectedValueException("the panel's module has stored several VMs for it");
        }

        return empty($rows[0]['vm']) ? '' : $this->{$this->preset['read']}($rows[0]);
    }

    private function proxmoxNumber(array $row): string
    {
        if ($this->prefixIsAmbiguous) {
            throw new UnexpectedValueException("several servers could have a VM {$row['vm']}: set \"vm_prefix\" in config.php to 'pve-' if "
                . 'they form one cluster, or else to the prefix of each server');
        }

        return (string) $row['vm'];
    }

    /** The module keeps a copy of the panel's description of the VM. That copy is not updated when staff enter another server id. */
    private function virtFusionUuid(array $row): string
    {
        $object = json_decode((string) $row['server_object'], true);
        $server = $object['data'] ?? $object;
        $uuid = $server['uuid'] ?? null;
        $isUuid = is_string($uuid) && preg_match('/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/D', $uuid);
        if (!$isUuid || ($server['id'] ?? null) !== (int) $row['vm']) {
            throw new UnexpectedValueException("WHMCS does not have the UUID of VirtFusion's server {$row['vm']}: click "
                . '"Update Server Object" on the page of the service');
        }

        return $uuid;
    }

    private function query(string $sql): PDOStatement
    {
        try {
            return $this->pdo->query($sql);
        } catch (PDOException $e) {
            throw self::refusal("the tables of {$this->preset['module']} can't be read. Check that this module is installed and up to "
                . "date: {$e->getMessage()}");
        }
    }

    private static function refusal(string $reason): PalisadeSetupError
    {
        return new PalisadeSetupError("nothing is blocked or unblocked, because $reason (see docs/guides/panels.md)");
    }
}
