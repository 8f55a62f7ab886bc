<?php

require_once __DIR__ . '/Palisade.php';
require_once __DIR__ . '/PalisadeQuotas.php';
require_once __DIR__ . '/PalisadeReporter.php';

/**
 * The services of a billing system whose products are VMs. An optional method exists(int $id): bool tells a service that has moved to
 * another product from a deleted one. An optional method clients(int[] $ids): array returns the id, company, first_name, last_name, email
 * and language of each client.
 */
interface PalisadeServices
{
    /**
     * Returns the services of the products that are active or suspended, or the one with an id in any state. It throws if customers can
     * write the field.
     *
     * @param int[] $products
     * @param string|null $field has the VM of a service; null: none is read
     *
     * @return array<array{id: int, product: int, client: string, suspended: bool, ended?: bool, vm: string, unset?: bool, error?: string}>
     *     ended: the service is neither active nor suspended. unset: it does not have the field. error: why its VM is unknown
     */
    public function services(array $products, ?string $field, ?int $id): array;
}

/**
 * What the modules for WHMCS and FOSSBilling do. They name only VMs, by one field that only staff can write, and never try a text as
 * something else. Failures go to the log: an exception would keep the billing system from its work.
 */
final class PalisadeModule
{
    /** After the fleet has failed to answer an event, this process sends no further events for so many seconds. */
    private const PAUSE = 60;
    private const MAX_LOGGED = 20;

    /** Seconds that the events of this web request have waited. PHP resets both values for each request. */
    private static float $waited = 0.0;
    private static float $pausedUntil = 0.0;

    private array $config;
    private PalisadeServices $system;
    /** @var callable(string): void */
    private $log;

    public function __construct(array $config, PalisadeServices $system, callable $log)
    {
        $this->config = $config + ['products' => [], 'field' => '', 'by' => '', 'vm_prefix' => '', 'account_prefix' => '', 'quotas' => []];
        $this->config += ['set_owners' => false, 'address_fields' => [], 'usage' => false];
        $this->config += ['keep_debtors_blocked' => true, 'event_timeout' => 5, 'send_contacts' => false];
        $this->system = $system;
        $this->log = $log;
    }

    /** Returns the settings in a folder. The archives have no config.php, so that unpacking a newer one keeps it. */
    public static function readConfig(string $folder): array
    {
        if (!is_file("$folder/config.php")) {
            throw new PalisadeSetupError("config.php is missing in $folder: copy config.sample.php to it, and edit it");
        }

        return require "$folder/config.php";
    }

    /** Reports that a service was suspended. */
    public function block(int $id, string $note): void
    {
        $this->reportEvent("to block service $id", $id, 'suspended', $note);
    }

    /**
     * Reports that a service is active.
     *
     * @param bool $paid false: the service begins or ends, and the database says which
     */
    public function unblock(int $id, bool $paid): void
    {
        $this->reportEvent("to unblock service $id", $id, $paid ? 'active' : null);
    }

    /** Reports that a service was created, and its addresses. */
    public function begin(int $id): void
    {
        $report = fn (array $config) => $this->logResult($this->reporter($config)->one($id, 'active', '', true) ?? []);
        $this->duringEvent("to begin service $id", $id, $report);
    }

    /** Reports that a service was cancelled or terminated. */
    public function end(int $id): void
    {
        $this->reportEvent("to end service $id", $id, 'ended');
    }

    private function reportEvent(string $what, int $id, ?string $state, string $note = ''): void
    {
        $this->duringEvent($what, $id, fn (array $config) => $this->logResult($this->reporter($config)->one($id, $state, $note) ?? []));
    }

    /**
     * Runs the work for an event, for which a customer may be waiting. One payment can cause many events, so they share one timeout.
     *
     * @param callable(array): void $do gets the config with the time that is left
     */
    private function duringEvent(string $what, int $id, callable $do): void
    {
        $this->attempt($what, function () use ($id, $do): void {
            if ($this->services($id) === []) {
                return;
            }
            $start = microtime(true);
            $left = min($this->config['event_timeout'] - self::$waited, $this->config['timeout'] ?? INF);
            if ($left <= 0 || $start < self::$pausedUntil) {
                throw new RuntimeException('the fleet was too slow to answer earlier events');
            }
            try {
                $do(['timeout' => $left, 'until' => $start + $left] + $this->config);
            } catch (PalisadeError $e) {
                self::$pausedUntil = $e->again ? microtime(true) + self::PAUSE : 0.0;

                throw $e;
            } finally {
                self::$waited += PHP_SAPI === 'cli' ? 0 : microtime(true) - $start; // nobody waits for a cron job's suspensions
            }
        });
    }

    /** Reports all services, which repairs what was missed. Then it sets quotas and contact data. */
    public function sync(): void
    {
        $this->attempt('to compare the services', function (): void {
            [$services, $result] = $this->reporter($this->config)->all(false);
            $this->logResult($result);
            $services = self::withMatch($services, $result);
            $this->attempt('to compare the traffic quotas', fn () => $this->setQuotas($this->config, $services, true));
            if ($this->config['send_contacts'] && method_exists($this->system, 'clients')) {
                $this->attempt('to send contact data', fn () => $this->sendContacts($services));
            }
        });
    }

    /** Sends the contact data of the services' clients. It has requests of its own, so that it never delays or fails a suspension. */
    private function sendContacts(array $services): void
    {
        $contacts = [];
        foreach (array_chunk(array_unique(array_map('intval', array_column($services, 'client'))), 1000) as $ids) {
            foreach ($this->system->clients($ids) as $client) {
                $name = trim((string) $client['company']) ?: "{$client['first_name']} {$client['last_name']}";
                $contacts[] = ['account' => $this->config['account_prefix'] . $client['id'], 'name' => $name] + $client;
            }
        }
        $problems = (new Palisade($this->config))->setContacts($contacts)['problems'];
        foreach (array_slice($problems, 0, self::MAX_LOGGED) as $problem) {
            $this->say("contact data of account {$problem['account']}: {$problem['problem']}");
        }
        if (count($problems) > self::MAX_LOGGED) {
            $this->say('the contact data of ' . (count($problems) - self::MAX_LOGGED) . ' more accounts has problems');
        }
    }

    private function reporter(array $config): PalisadeReporter
    {
        $exists = fn (int $id): bool => method_exists($this->system, 'exists') && $this->system->exists($id);
        $fields = new PalisadeAddressFields($config, $this->system);

        return new PalisadeReporter($config, fn (?int $id): array => $this->services($id), $exists, $fields);
    }

    private function logResult(array $result): void
    {
        $urgent = array_filter($result['services'] ?? [], static fn (array $service): bool => !empty($service['urgent']));
        foreach (array_slice($urgent, 0, self::MAX_LOGGED) as $service) {
            $this->say("service {$service['id']}: {$service['problem']}");
        }
        if (count($urgent) > self::MAX_LOGGED) {
            $this->say('check.php lists all ' . count($urgent) . ' services with problems');
        }
        foreach (array_merge($result['warnings'] ?? [], array_map([Palisade::class, 'notCutOff'], $result['not_cut_off'] ?? [])) as $text) {
            $this->say($text);
        }
        $this->sayStillBlocked($result['still_blocked'] ?? []);
        foreach (array_slice(array_column($result['results'] ?? [], 'block'), 0, self::MAX_LOGGED) as $block) {
            $vm = $block['target']['vm'] ?? 'account ' . ($block['target']['account'] ?? '');
            if (!empty($block['warning'])) {
                $this->say("$vm: {$block['warning']}");
            }
            if ($block['state'] === 'lifted' && ($block['restriction']['verdict'] ?? '') === 'restricted') {
                $this->say("$vm is no longer cut off, but a part of its traffic stays blocked for another reason");
            }
        }
    }

    /** Adds to each service the fleet's "match", and clears its "vm" if that may now be another customer's. */
    private static function withMatch(array $services, array $result): array
    {
        $results = array_column($result['services'], null, 'id');
        foreach ($services as &$service) {
            $own = $results[$service['id']] ?? [];
            $service['match'] = $own['match'] ?? 'bound';
            $service['new_owner'] = $own['new_owner'] ?? null;
            $trusted = in_array($service['match'], ['bound', 'shared'], true) || $service['match'] === 'none' && !$service['suspended'];
            if (!$trusted || !empty($own['outdated']) || !empty($own['stale_name'])) {
                $service['vm'] = '';
            }
        }

        return $services;
    }

    /** Prints the addresses that a cron job would report. */
    private function printAddresses(array $services, array $would): void
    {
        if ($this->config['address_fields'] === []) {
            echo "\"address_fields\" is empty in config.php, so no address is reported.\n";
        }
        foreach (isset($would['addresses']) ? array_column($services, 'id') : [] as $id) {
            $addresses = $would['addresses'][$id] ?? null;
            if ($addresses === null) {
                echo "service $id has no value in \"address_fields\", so its addresses stay as they are\n";
            } else {
                echo 'would report ', self::printable(implode(', ', $addresses) ?: 'no address'), " for service $id\n";
            }
        }
    }

    /** Prints the owners that a cron job would set. */
    private function printOwners(array $services, array $would): void
    {
        $say = static fn (string $text) => print(self::printable($text) . "\n");
        if ($this->config['by'] === 'name' && empty($would['trusts_names'])) {
            if (!in_array(PalisadeReporter::UNTRUSTED_NAMES, $would['warnings'] ?? [], true)) {
                $say(PalisadeReporter::UNTRUSTED_NAMES);
            }

            return;
        }
        foreach (array_filter($services, static fn (array $service): bool => isset($service['new_owner'])) as $service) {
            $say("would set the owner of {$service['vm']} to {$service['new_owner']}");
        }
    }

    /** Sets or removes the quota of one service, or with null those of all. */
    public function syncQuotas(?int $id): void
    {
        if ($id === null) {
            $this->sync();

            return;
        }
        $this->duringEvent('to compare the traffic quotas', $id, function (array $config) use ($id): void {
            $this->setQuotas($config, self::withMatch($this->services($id), $this->reporter($config)->one($id, null)), false);
        });
    }

    private function setQuotas(array $config, array $services, bool $complete): void
    {
        // The next customer with an id must not keep the last one's quota. Of two services with one VM, the active one decides.
        $applies = static fn (array $s): bool => $s['match'] !== 'reassigned' && !($s['match'] === 'shared' && $s['suspended']);
        $quotas = new PalisadeQuotas($config, fn (string $text) => $this->say($text));
        $quotas->sync($this->withTerms(array_filter($services, $applies)), $complete);
    }

    /**
     * Has the billing system store the usage of all services, if config.php asks for that.
     *
     * @param callable(array, array): string[] $write gets the config and the services, and returns warnings
     * @param bool $daily log the warnings and wait longer for the fleet, which would be too much every five minutes
     */
    public function writeUsage(callable $write, bool $daily): void
    {
        if (!$this->config['usage']) {
            return;
        }
        $this->attempt('to write the usage', function () use ($write, $daily): void {
            // The fleet waits up to 20 s for a node that hangs, and the client gives one attempt a quarter of its time.
            $warnings = $write($this->config + ($daily ? ['timeout' => 90] : []), $this->withTerms($this->services(null)));
            foreach ($daily ? $warnings : [] as $warning) {
                $this->say($warning);
            }
        });
    }

    /** Adds to each service the "terms" of its product's quota or null. */
    private function withTerms(array $services): array
    {
        return array_map(function (array $service): array {
            $terms = $this->config['quotas'][$service['product']] ?? null;
            $terms = $terms instanceof Closure ? $terms($service['id']) : $terms;

            return $service + ['terms' => $terms];
        }, $services);
    }

    /**
     * Prints which VM each service has, and what the next cron job would block and unblock. It changes nothing.
     *
     * @return int the exit code: 1 if something is wrong
     */
    public function check(): int
    {
        $setOwners = $this->config['set_owners'] || in_array('--owners', $_SERVER['argv'] ?? [], true);
        try {
            [$services, $would] = $this->reporter(['set_owners' => $setOwners] + $this->config)->all(true);
            $wrong = $this->printServices($services, array_column($would['services'], null, 'id'));
        } catch (Throwable $e) {
            echo 'Palisade: ', self::printable($e->getMessage()), "\n";

            return 1;
        }
        echo "\n";
        foreach (array_column($would['results'], 'block') as $block) {
            $target = $block['target']['vm'] ?? 'account ' . $block['target']['account'];
            echo $block['state'] === 'lifted' ? 'would unblock ' : 'would block ', self::printable($target), "\n";
        }
        $problems = $would['warnings'] ?? [];
        foreach ($problems as $problem) {
            echo 'refused: ', self::printable($problem), "\n";
        }
        $this->printAddresses($services, $would);
        if ($setOwners) {
            $this->printOwners(self::withMatch($services, $would), $would);
        } else {
            echo "\"set_owners\" is off in config.php. With --owners, this check shows what it would set.\n";
        }
        echo "Nothing was changed. The next cron job would block {$would['blocked']}, unblock {$would['lifted']} and keep {$would['kept']}.\n";

        return $wrong || $problems !== [] ? 1 : 0;
    }

    /** Prints a line for each service, and returns whether one of them does not lead to a VM of its client. */
    private function printServices(array $services, array $results): bool
    {
        $vms = [];
        foreach ((new Palisade($this->config))->vms() as $vm) {
            $vms[$vm['id']] = "{$vm['id']} ({$vm['name']}), " . ($vm['owner'] === '' ? 'without an owner' : "of account {$vm['owner']}");
        }
        $wrong = false;
        $matched = [];
        $print = static fn (...$cells) => vprintf("%-8s %-7s %-10s %-18s %s\n", array_map([self::class, 'printable'], $cells));
        $print('SERVICE', 'CLIENT', 'STATUS', 'NAMES', 'VM');
        foreach ($services as $service) {
            $result = $results[$service['id']];
            if (isset($result['problem'])) {
                [$wrong, $found] = [true, "WRONG: {$result['problem']}"];
            } elseif ($result['match'] === 'bound' && isset($result['vm'])) {
                $matched[] = $service + ['found' => $result['vm']];
                $found = $vms[$result['vm']] ?? $result['vm'];
            } else {
                $more = $result['match'] === 'reassigned' ? ', and another customer has that name now' : ' or powered off';
                $found = "none: its VM is gone$more";
            }
            $print($service['id'], $service['client'], $service['suspended'] ? 'suspended' : 'active', $service['vm'] ?: '-', $found);
        }
        if ($this->config['quotas'] !== []) {
            foreach ((new PalisadeQuotas($this->config, $this->log))->foreign($this->withTerms($matched)) as $note) {
                echo self::printable($note), "\n";
            }
        }

        return $wrong;
    }

    /** Returns all services that are VMs, or the one with an id if it is one. */
    private function services(?int $id): array
    {
        ['products' => $products, 'field' => $field, 'by' => $by, 'vm_prefix' => $prefixes] = $this->config;
        $numbers = is_array($products) ? array_filter($products, static fn ($product): bool => ctype_digit((string) $product)) : [];
        if ($numbers === [] || $numbers !== $products || $field === '' || !in_array($by, ['id', 'name', 'address'], true)) {
            throw new PalisadeSetupError('nothing is blocked or unblocked until config.php has "products" (the numbers of the products that '
                . 'are VMs), "field" (where staff keeps the VM of a service) and "by" (id, name or address), or else "panel"');
        }
        $services = $this->system->services(array_map('intval', $numbers), $field instanceof Closure ? null : $field, $id);
        $servers = is_array($prefixes) ? array_column($this->system->services(array_map('intval', $numbers), 'server', $id), 'vm', 'id') : [];
        foreach ($services as &$service) {
            $service['owner'] = $this->config['account_prefix'] . $service['client'];
            $service['state'] = $service['suspended'] ? 'suspended' : (empty($service['ended']) ? 'active' : 'ended');
            try {
                $vm = trim((string) ($field instanceof Closure ? $field($service['id']) : $service['vm']));
                $service['vm'] = $vm === '' ? '' : $this->withPrefix($vm, $servers[$service['id']] ?? '');
            } catch (Throwable $e) { // only this service is affected
                $service = ['vm' => '', 'error' => $e->getMessage() ?: get_class($e)] + $service;
            }
        }

        return $services;
    }

    private function withPrefix(string $vm, string $server): string
    {
        $prefixes = $this->config['vm_prefix'];
        $prefix = is_array($prefixes) ? $prefixes[$server] ?? null : (string) $prefixes;
        if ($prefix === null) { // a guess could block another customer
            throw new PalisadeSetupError("\"vm_prefix\" in config.php does not have its server \"$server\"");
        }

        return $prefix === '' || strpos($vm, $prefix) === 0 ? $vm : $prefix . $vm;
    }

    /** Logs a failure. */
    private function attempt(string $what, callable $do): void
    {
        try {
            $do();
        } catch (PalisadeSetupError $e) {
            $this->say($e->getMessage());
        } catch (Throwable $e) {
            $blocked = $e instanceof PalisadeError && $e->problem === 'not_cut_off';
            $this->say(($blocked ? '' : "$what failed, and the next cron job repeats it: ") . $e->getMessage());
        }
    }

    private function sayStillBlocked(array $vms): void
    {
        foreach ($vms as $vm) {
            $this->say((($vm['name'] ?? '') ?: $vm['vm']) . ' is still blocked: ' . ($vm['why'] ?? 'for another reason than the payment'));
        }
    }

    private function say(string $text): void
    {
        ($this->log)('Palisade: ' . self::printable($text));
    }

    /** Customers choose the names of their VMs, which must not act on a terminal or on the page that shows the log. */
    private static function printable($text): string
    {
        return preg_replace('/[\x00-\x1f\x7f<>]/', '?', (string) $text);
    }
}

/** Says why the module does nothing until its admin has changed a setting. */
final class PalisadeSetupError extends RuntimeException
{
}
