<?php

require_once __DIR__ . '/PalisadeModule.php';
require_once __DIR__ . '/PalisadePanels.php';

/**
 * The orders in the database of FOSSBilling. The VM of an order is in its meta data, which only staff and modules can write. Customers can
 * write its configuration and its notes.
 */
final class PalisadeFossBillingOrders implements PalisadeServices
{
    /** An order has the status failed_renew if its client has paid, but the panel's module has failed. */
    private const CURRENT = ['active', 'failed_renew', 'suspended'];

    private $di;

    private function __construct($di)
    {
        $this->di = $di;
    }

    /** Returns the module for this installation. It logs with alert(), because 0.6 has no error() and throws instead. */
    public static function module($di): PalisadeModule
    {
        [$config, $orders] = PalisadePanels::apply(PalisadeModule::readConfig(__DIR__), 'FOSSBilling', new self($di), $di['pdo']);

        return new PalisadeModule($config, $orders, static fn (string $text) => $di['logger']->alert($text));
    }

    public function services(array $products, ?string $field, ?int $id): array
    {
        // All releases have $di['pdo']. Those after 0.8.5 do not have $di['db'].
        $rows = $this->di['pdo']->prepare(sprintf(
            'SELECT o.id, o.product_id, o.client_id, o.status,
            (SELECT m.value FROM client_order_meta m WHERE m.client_order_id = o.id AND m.name = ? ORDER BY m.id LIMIT 1) AS vm
            FROM client_order o WHERE o.product_id IN (%s) AND %s ORDER BY o.id',
            implode(',', $products),
            $id === null ? "o.status IN ('" . implode("', '", self::CURRENT) . "')" : "o.id = $id"
        ));
        $rows->execute([(string) $field]);

        return array_map(static fn (array $row): array => [
            'id' => (int) $row['id'], 'product' => (int) $row['product_id'], 'client' => (string) $row['client_id'],
            'suspended' => $row['status'] === 'suspended', 'ended' => !in_array($row['status'], self::CURRENT, true), 'vm' => (string) $row['vm'],
            'unset' => $row['vm'] === null,
        ], $rows->fetchAll(PDO::FETCH_ASSOC));
    }

    /** Whether an order exists, with any product. */
    public function exists(int $id): bool
    {
        return $this->di['pdo']->query("SELECT id FROM client_order WHERE id = $id")->fetchAll() !== [];
    }

    /** Returns the contact data of clients. Signing up sets no language, so most clients get that of the system. */
    public function clients(array $ids): array
    {
        $default = $this->systemLanguage();
        $rows = $this->di['pdo']->query('SELECT id, company, first_name, last_name, email, lang AS language
            FROM client WHERE id IN (' . implode(',', $ids) . ')')->fetchAll(PDO::FETCH_ASSOC);

        return array_map(static fn (array $row): array => ['language' => $row['language'] ?: $default] + $row, $rows);
    }

    /** Releases before 0.6.10 do not have the class Config, and those from 0.7 on do not have $di['config']. */
    private function systemLanguage(): string
    {
        if (class_exists(FOSSBilling\Config::class)) {
            return (string) FOSSBilling\Config::getProperty('i18n.locale', '');
        }

        return (string) ($this->di['config']['i18n']['locale'] ?? '');
    }

    /** Returns the note for the block of an order. */
    public static function note($di, int $id): string
    {
        $reason = $di['pdo']->query("SELECT reason FROM client_order WHERE id = $id")->fetchColumn();

        return "FOSSBilling order $id" . ($reason ? ": $reason" : '');
    }
}
