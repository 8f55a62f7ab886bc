<?php

require_once __DIR__ . '/PalisadeModule.php';

/**
 * Writes each service's traffic into tblhosting.bwusage. On the last day of a month, WHMCS bills what that column has above the product's
 * soft limit. So the figure is always that of the calendar month, whatever the billing day of a quota is.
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
     *
     * @return string[] why figures are missing or may be too low
     */
    public function write(array $services): array
    {
        $pdo = WHMCS\Database\Capsule::connection()->getPdo();
        $now = date('Y-m-d H:i:s');
        $month = substr($now, 0, 7); // by the zone of WHMCS, whose last day of a month can be the next month's first by UTC
        // Whatever fails below, last month's traffic must not be billed again.
        $ids = implode(',', array_column($services, 'id') ?: [0]);
        $pdo->prepare("UPDATE tblhosting SET bwusage = 0 WHERE id IN ($ids) AND lastupdate < ?")->execute(["$month-01 00:00:00"]);

        $usage = (new Palisade($this->config))->usage($month);
        if (!$usage['counting'] && $usage['items'] === []) {
            throw new PalisadeSetupError('no usage is written until the fleet counts traffic: run "palisade quota count on"');
        }
        $this->warnings = array_map(static fn (string $why): string => "the usage of any service may be too low: $why", $usage['incomplete']);
        $byVM = $this->servicesByVM($services);
        $items = [];
        foreach ($usage['items'] as $item) {
            $items[isset($byVM[$item['successor'] ?? '']) ? $item['successor'] : $item['vm']][] = $item;
        }
        $update = $pdo->prepare('UPDATE tblhosting SET bwusage = ?, lastupdate = ? WHERE id = ?');
        foreach ($byVM as $vm => $named) {
            $owners = array_count_values(array_column($named, 'owner'));
            foreach ($named as $service) {
                if ($owners[$service['owner']] > 1) {
                    $this->warnings[] = "service {$service['id']} gets no usage: another service of its client names the same VM $vm";
                } else {
                    $update->execute([intdiv($this->bytes($service, $items[$vm] ?? []), self::MB), $now, $service['id']]);
                }
            }
        }
        $more = count($this->warnings) - self::MAX_LOGGED;

        return array_merge(array_slice($this->warnings, 0, self::MAX_LOGGED), $more > 0 ? ["$more more warnings about usage"] : []);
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

    /** Returns the traffic of a service's own client, less what they have bought in advance, which WHMCS would bill a second time. */
    private function bytes(array $service, array $items): int
    {
        // Traffic without an owner may be that of the last customer with this id.
        $own = array_filter($items, static fn (array $item): bool => ($item['account'] ?? '') === $service['owner']);
        if ($own === [] && $items !== []) {
            $this->warnings[] = "service {$service['id']} gets no usage: account \"{$service['owner']}\" was not the owner of its VM";
        }
        foreach (array_filter(array_column($own, 'incomplete')) as $why) {
            $this->warnings[] = "the usage of service {$service['id']} may be too low: $why";
        }
        [$in, $out, $added] = array_map(static fn (string $key) => array_sum(array_column($own, $key)), ['bytes_in', 'bytes_out', 'added']);
        $counts = $service['terms'] === null ? $this->config['usage'] : $service['terms']['counts'] ?? 'both';
        $used = ['in' => $in, 'out' => $out, 'both' => $in + $out, 'larger' => max($in, $out)][$counts] ?? 0;

        return max(0, $used - $added);
    }
}
