<?php

require_once __DIR__ . '/PalisadeModule.php';

/**
 * Writes each service's traffic into tblhosting.bwusage. On the last day of a month, WHMCS bills what that column has above the product's
 * soft limit. So the figure is always that of the calendar month, whatever the billing day of a quota is. The traffic between that
 * run and the end of the month is added to the next month. For this, the table mod_palisade_usage remembers what was billed.
 */
final class PalisadeWhmcsUsage
{
    /** The megabyte of WHMCS. */
    private const MB = 1024 * 1024;
    private const MAX_LOGGED = 20;

    private array $config;
    /** @var string[] */
    private array $warnings = [];

    public function __construct(array $config)
    {
        if (!in_array($config['usage'], ['out', 'in', 'both', 'larger'], true)) {
            throw new PalisadeSetupError('no usage is written until "usage" in config.php is \'out\', \'in\', \'both\' or \'larger\'');
        }
        $this->config = $config;
    }

    /**
     * @param array<array{id: int, vm: string, owner: string, terms: ?array}> $services
     * @param bool $billed WHMCS is about to bill these figures
     *
     * @return string[] why figures are missing or may be too low
     */
    public function write(array $services, bool $billed = false): array
    {
        $pdo = WHMCS\Database\Capsule::connection()->getPdo();
        $now = date('Y-m-d H:i:s');
        $month = substr($now, 0, 7); // by the zone of WHMCS, whose last day of a month can be the next month's first by UTC
        // Whatever fails below, last month's traffic must not be billed again.
        $ids = implode(',', array_column($services, 'id') ?: [0]);
        $pdo->prepare("UPDATE tblhosting SET bwusage = 0 WHERE id IN ($ids) AND lastupdate < ?")->execute(["$month-01 00:00:00"]);
        self::createTable($pdo);

        $usage = (new Palisade($this->config))->usage($month);
        if (!$usage['counting'] && $usage['items'] === []) {
            throw new PalisadeSetupError('no usage is written until the fleet counts traffic: run "palisade quota count on"');
        }
        $this->warnings = array_map(static fn (string $why): string => "the usage of any service may be too low: $why", $usage['incomplete']);
        $byVM = $this->servicesByVM($services);
        $items = self::itemsByVM($usage, $byVM);
        $carried = $this->unbilled($pdo, self::monthBefore($month), $byVM);
        $update = $pdo->prepare('UPDATE tblhosting SET bwusage = ?, lastupdate = ? WHERE id = ?');
        $remember = $pdo->prepare('INSERT INTO mod_palisade_usage VALUES (?, ?, ?, ?, ?, ?)');
        foreach ($byVM as $vm => $named) {
            $owners = array_count_values(array_column($named, 'owner'));
            foreach ($named as $service) {
                if ($owners[$service['owner']] > 1) {
                    $this->warnings[] = "service {$service['id']} gets no usage: another service of its client names the same VM $vm";
                } else {
                    $this->warnAbout($service, $items[$vm] ?? []);
                    $counts = $service['terms'] === null ? $this->config['usage'] : $service['terms']['counts'] ?? 'both';
                    $used = self::megabytes($service, $items[$vm] ?? [], $counts);
                    $update->execute([$used + ($carried[$service['id']] ?? 0), $now, $service['id']]);
                    if ($billed && $usage['incomplete'] === []) { // or a silent node's whole month would be carried when it returns
                        $remember->execute([$month, $service['id'], $vm, $service['owner'], $counts, $used]);
                    }
                }
            }
        }
        $more = count($this->warnings) - self::MAX_LOGGED;

        return array_merge(array_slice($this->warnings, 0, self::MAX_LOGGED), $more > 0 ? ["$more more warnings about usage"] : []);
    }

    private static function monthBefore(string $month): string
    {
        return date('Y-m', strtotime("$month-15 -1 month"));
    }

    private static function itemsByVM(array $usage, array $byVM): array
    {
        $items = [];
        foreach ($usage['items'] as $item) {
            $items[isset($byVM[$item['successor'] ?? '']) ? $item['successor'] : $item['vm']][] = $item;
        }

        return $items;
    }

    private static function createTable(PDO $pdo): void
    {
        $pdo->exec('CREATE TABLE IF NOT EXISTS mod_palisade_usage (billed_month CHAR(7) NOT NULL, service INTEGER NOT NULL, vm TEXT NOT NULL,
            owner TEXT NOT NULL, counts TEXT NOT NULL, megabytes BIGINT NOT NULL, PRIMARY KEY (billed_month, service))');
    }

    /** Must be called before WHMCS bills overage. If write() then fails, it is unknown what WHMCS has billed, and nothing is carried. */
    public static function forgetBilled(): void
    {
        $pdo = WHMCS\Database\Capsule::connection()->getPdo();
        self::createTable($pdo);
        $pdo->prepare('DELETE FROM mod_palisade_usage WHERE billed_month <> ?')->execute([self::monthBefore(date('Y-m'))]);
    }

    /** Returns, by service, the megabytes that a month has gained since its last daily job. */
    private function unbilled(PDO $pdo, string $month, array $byVM): array
    {
        $select = $pdo->prepare('SELECT service, vm, owner, counts, megabytes FROM mod_palisade_usage WHERE billed_month = ?');
        $select->execute([$month]);
        $billed = array_column($select->fetchAll(PDO::FETCH_ASSOC), null, 'service');
        if ($billed === []) {
            return [];
        }
        $unbilled = [];
        foreach (self::itemsByVM((new Palisade($this->config))->usage($month), $byVM) as $vm => $items) {
            $ids = array_merge([(string) $vm], array_column($items, 'vm')); // with those from before a reinstallation
            foreach ($byVM[$vm] ?? [] as $service) {
                $row = $billed[$service['id']] ?? null;
                if ($row !== null && $row['owner'] === $service['owner'] && in_array($row['vm'], $ids, true)) {
                    $unbilled[$service['id']] = max(0, self::megabytes($service, $items, $row['counts']) - (int) $row['megabytes']);
                }
            }
        }

        return $unbilled;
    }

    private function servicesByVM(array $services): array
    {
        $palisade = new Palisade($this->config);
        $byVM = [];
        foreach ($services as $service) {
            $options = ['by' => $this->config['by'], 'owner' => $service['owner']];
            $isID = $options['by'] === 'id' && $service['vm'] !== '';
            try {
                $byVM[$isID ? $service['vm'] : $palisade->vm($service['vm'], $options)['id']][] = $service;
            } catch (PalisadeError $e) {
                if ($e->again) {
                    throw $e;
                }
                $this->warnings[] = "service {$service['id']} gets no usage: " . $e->getMessage();
            }
        }

        return $byVM;
    }

    private static function ownItems(array $service, array $items): array
    {
        // Traffic without an owner may be that of the last customer with this id.
        return array_filter($items, static fn (array $item): bool => ($item['account'] ?? '') === $service['owner']);
    }

    private function warnAbout(array $service, array $items): void
    {
        $own = self::ownItems($service, $items);
        if ($own === [] && $items !== []) {
            $this->warnings[] = "service {$service['id']} gets no usage: account \"{$service['owner']}\" was not the owner of its VM";
        }
        foreach (array_filter(array_column($own, 'incomplete')) as $why) {
            $this->warnings[] = "the usage of service {$service['id']} may be too low: $why";
        }
    }

    /** Returns the traffic of a service's own client, less what they have bought in advance, which WHMCS would bill a second time. */
    private static function megabytes(array $service, array $items, string $counts): int
    {
        $own = self::ownItems($service, $items);
        [$in, $out, $added] = array_map(static fn (string $key) => array_sum(array_column($own, $key)), ['bytes_in', 'bytes_out', 'added']);
        $used = ['in' => $in, 'out' => $out, 'both' => $in + $out, 'larger' => max($in, $out)][$counts] ?? 0;

        return intdiv(max(0, $used - $added), self::MB);
    }
}
