<?php

require_once __DIR__ . '/PalisadeModule.php';
require_once __DIR__ . '/PalisadePanels.php';
require_once __DIR__ . '/WhmcsUsage.php';

/** The services in the database of WHMCS. Add-ons are in other tables, and are never taken for a VM. */
final class PalisadeWhmcsServices implements PalisadeServices
{
    /** The fields "Dedicated IP", "Assigned IPs" and "Server", which each service has, and which customers can't change. */
    private const COLUMNS = ['dedicatedip', 'assignedips', 'server'];

    /** Returns the module for this installation. */
    public static function module(): PalisadeModule
    {
        $pdo = WHMCS\Database\Capsule::connection()->getPdo();
        [$config, $services] = PalisadePanels::apply(PalisadeModule::readConfig(__DIR__), 'WHMCS', new self(), $pdo);

        return new PalisadeModule($config, $services, static fn (string $text) => logActivity($text));
    }

    public function services(array $products, ?string $field, ?int $id): array
    {
        $pdo = WHMCS\Database\Capsule::connection()->getPdo();
        $isColumn = in_array($field, self::COLUMNS, true);
        $fields = $field === null || $isColumn ? [0] : $this->fields($pdo, $products, $field);
        $rows = $pdo->query(sprintf(
            'SELECT h.id, h.packageid, h.userid, h.domainstatus, %s AS value FROM tblhosting h
            LEFT JOIN tblcustomfields f ON f.relid = h.packageid AND f.id IN (%s)
            LEFT JOIN tblcustomfieldsvalues v ON v.fieldid = f.id AND v.relid = h.id
            WHERE h.packageid IN (%s) AND %s ORDER BY h.id',
            $isColumn ? "h.$field" : 'v.value',
            implode(',', $fields),
            implode(',', $products),
            $id === null ? "h.domainstatus IN ('Active', 'Suspended')" : "h.id = $id"
        ));

        return array_map(static fn (array $row): array => [
            'id' => (int) $row['id'],
            'product' => (int) $row['packageid'],
            'client' => (string) $row['userid'],
            'suspended' => $row['domainstatus'] === 'Suspended',
            'ended' => !in_array($row['domainstatus'], ['Active', 'Suspended'], true),
            'vm' => (string) $row['value'],
            'unset' => !$isColumn && $row['value'] === null,
        ], $rows->fetchAll(PDO::FETCH_ASSOC));
    }

    /** Whether a service exists, with any product. */
    public function exists(int $id): bool
    {
        return WHMCS\Database\Capsule::connection()->getPdo()->query("SELECT id FROM tblhosting WHERE id = $id")->fetchAll() !== [];
    }

    /** Returns the contact data of clients. WHMCS stores texts with HTML entities, and no language for clients who use the default. */
    public function clients(array $ids): array
    {
        $pdo = WHMCS\Database\Capsule::connection()->getPdo();
        $default = $pdo->query("SELECT value FROM tblconfiguration WHERE setting = 'Language'")->fetchColumn();
        $rows = $pdo->query('SELECT id, companyname AS company, firstname AS first_name, lastname AS last_name, email, language
            FROM tblclients WHERE id IN (' . implode(',', $ids) . ')');
        $decode = static fn ($text): string => html_entity_decode((string) $text, ENT_QUOTES, 'UTF-8');

        return array_map(
            static fn (array $row): array => array_map($decode, ['language' => $row['language'] ?: $default] + $row),
            $rows->fetchAll(PDO::FETCH_ASSOC)
        );
    }

    /** Returns the id of the custom field of each product. */
    private function fields(PDO $pdo, array $products, string $name): array
    {
        $rows = $pdo->query("SELECT id, relid, fieldname, adminonly, showorder FROM tblcustomfields WHERE type = 'product'");
        $all = $rows->fetchAll(PDO::FETCH_ASSOC);
        $ids = [];
        foreach ($products as $product) {
            // In "vmid|VM", the first part is the name for modules, and the second one is for people.
            $named = array_values(array_filter(
                $all,
                static fn (array $f): bool => (int) $f['relid'] === $product && explode('|', $f['fieldname'])[0] === $name
            ));
            if (count($named) !== 1) {
                throw new PalisadeSetupError("nothing is blocked or unblocked until product $product has one custom field named \"$name\"");
            }
            if (!$named[0]['adminonly'] || $named[0]['showorder']) {
                throw new PalisadeSetupError("nothing is blocked or unblocked while customers can write the field \"$name\" of product "
                    . "$product: tick \"Admin Only\", and untick \"Show on Order Form\"");
            }
            $ids[] = (int) $named[0]['id'];
        }

        return $ids;
    }
}
