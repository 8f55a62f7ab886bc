<?php

require_once __DIR__ . '/Palisade.php';
require_once __DIR__ . '/PalisadeOwners.php';
require_once __DIR__ . '/PalisadeQuotas.php';

/** The services of a billing system whose products are VMs. */
interface PalisadeServices
{
    /**
     * Returns the services of the products that are active or suspended, or the one with an id in any state. It throws if customers can
     * write the field.
     *
     * @param int[] $products
     * @param string|null $field has the VM of a service; null: none is read
     *
     * @return array<array{id: int, product: int, client: string, suspended: bool, vm: string}>
     */
    public function services(array $products, ?string $field, ?int $id): array;
}

/**
 * What the modules for WHMCS and FOSSBilling do. They name only VMs, by one field that only staff can write, and never try a text as
 * something else. Failures go to the log: an exception would keep the billing system from its work.
 */
final class PalisadeModule
{
    private array $config;
    private PalisadeServices $system;
    /** @var callable(string): void */
    private $log;

    public function __construct(array $config, PalisadeServices $system, callable $log)
    {
        $this->config = $config + ['products' => [], 'field' => '', 'by' => '', 'vm_prefix' => '', 'account_prefix' => '', 'quotas' => []];
        $this->config += ['set_owners' => false, 'address_fields' => [], 'address_token' => '', 'usage' => false];
        $this->system = $system;
        $this->log = $log;
    }

    /** Blocks the VM of a service that was suspended. */
    public function block(int $id, string $note): void
    {
        $this->attempt("to block service $id", function () use ($id, $note): void {
            foreach ($this->withVM($this->services($id)) as $service) {
                $options = ['kind' => $this->config['kind'], 'note' => $note] + $this->exactly($service);
                $block = (new Palisade($this->config))->suspend($service['vm'], $options);
                if (!empty($block['warning'])) {
                    $this->say("{$service['vm']}: {$block['warning']}");
                }
            }
        });
    }

    /**
     * Unblocks the VM of a service.
     *
     * @param bool $paid false: the service begins or ends, so its VM may not exist, or may belong to another client
     */
    public function unblock(int $id, bool $paid): void
    {
        $this->attempt("to unblock service $id", function () use ($id, $paid): void {
            foreach ($this->withVM($this->services($id), $paid) as $service) {
                try {
                    $lifted = (new Palisade($this->config))->unsuspend($service['vm'], $this->exactly($service));
                } catch (PalisadeError $e) {
                    if ($paid || !in_array($e->problem, ['vm_not_found', 'other_owner'], true)) {
                        throw $e;
                    }
                    $lifted = [];
                }
                $this->sayStillBlocked(array_merge([], ...array_column($lifted, 'still_blocked')));
                if (in_array('restricted', array_column(array_column($lifted, 'restriction'), 'verdict'), true)) {
                    $this->say($service['vm'] . ' is no longer cut off, but a part of its traffic stays blocked for another reason');
                }
            }
        });
    }

    /** Sends all suspended services, which repairs what was missed. */
    public function sync(): void
    {
        $synced = $this->attempt('to compare the suspended services', function (): void {
            $done = $this->send($this->withVM($this->suspended($this->services(null))), false);
            foreach (array_column($done['results'], 'problem') as $problem) {
                $this->say($problem['detail']);
            }
            foreach ($done['not_cut_off'] ?? [] as $vm) {
                $this->say(Palisade::notCutOff($vm));
            }
            $this->sayStillBlocked($done['still_blocked'] ?? []);
        });
        if ($synced || $this->config['quotas'] !== []) { // without quotas in config.php, there may still be some to remove
            $this->syncQuotas(null);
        }
        if ($this->config['set_owners']) {
            $this->attempt('to set the owners of VMs', fn () => $this->owners()->apply(fn (string $text) => $this->say($text)));
        }
    }

    /** Compares the owners and addresses of all services with those of their VMs. */
    private function owners(): PalisadeOwners
    {
        $services = [];
        foreach ($this->withVM($this->services(null), false) as $service) {
            $services[$service['id']] = $service + ['owner' => $this->exactly($service)['owner'], 'addresses' => []];
        }
        foreach ($this->config['address_fields'] as $field) {
            $values = $field instanceof Closure ? [] : $this->addressField($field);
            foreach (array_keys($services) as $id) {
                $text = implode(' ', (array) ($field instanceof Closure ? $field($id) : $values[$id] ?? ''));
                array_push($services[$id]['addresses'], ...preg_split('/[\s,;]+/', $text, -1, PREG_SPLIT_NO_EMPTY));
            }
        }

        return new PalisadeOwners($this->config, $services);
    }

    /** Returns the text of a field by the number of the service. */
    private function addressField(string $field): array
    {
        try {
            return array_column($this->system->services(array_map('intval', $this->config['products']), $field, null), 'vm', 'id');
        } catch (PalisadeSetupError $e) {
            throw new PalisadeSetupError("no owner is set until each product has one field \"$field\" that only staff can write");
        }
    }

    /** Prints the owners and addresses that a cron job would set, and returns whether something is wrong. */
    private function printOwners(): bool
    {
        try {
            return $this->owners()->preview(static fn (string $text) => print(self::printable($text) . "\n"));
        } catch (Throwable $e) {
            echo 'Palisade: ', self::printable($e->getMessage()), "\n";

            return true;
        }
    }

    /** Sets or removes the quota of one service, or with null those of all. */
    public function syncQuotas(?int $id): void
    {
        $this->attempt('to compare the traffic quotas', function () use ($id): void {
            $services = $this->withTerms($this->services($id));
            if ($id === null || $services !== []) {
                (new PalisadeQuotas($this->config, fn (string $text) => $this->say($text)))->sync($services, $id === null);
            }
        });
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

    /** Adds to each service its "owner", and the "terms" of its product's quota or null. */
    private function withTerms(array $services): array
    {
        return array_map(function (array $service): array {
            $terms = $this->config['quotas'][$service['product']] ?? null;
            $terms = $terms instanceof Closure ? $terms($service['id']) : $terms;

            return $service + ['owner' => $this->exactly($service)['owner'], 'terms' => $terms];
        }, $services);
    }

    /**
     * Prints which VM each service has, and what the next cron job would block and unblock. It changes nothing.
     *
     * @return int the exit code: 1 if something is wrong
     */
    public function check(): int
    {
        try {
            $services = $this->services(null);
            $wrong = $this->printServices($services);
            $would = $this->send($this->withVM($this->suspended($services), false), true);
        } catch (Throwable $e) {
            echo 'Palisade: ', self::printable($e->getMessage()), "\n";

            return 1;
        }
        echo "\n";
        foreach (array_column($would['results'], 'block') as $block) {
            $target = $block['target']['vm'] ?? 'account ' . $block['target']['account'];
            echo $block['state'] === 'lifted' ? 'would unblock ' : 'would block ', self::printable($target), "\n";
        }
        $problems = array_filter(array_merge(array_column($would['results'], 'problem'), [$would['problem'] ?? null]));
        foreach ($problems as $problem) {
            echo 'refused: ', self::printable($problem['detail']), "\n";
        }
        if ($this->config['set_owners'] || in_array('--owners', $_SERVER['argv'] ?? [], true)) {
            $wrong = $this->printOwners() || $wrong;
        } else {
            echo "\"set_owners\" is off in config.php. With --owners, this check shows what it would set.\n";
        }
        echo "Nothing was changed. The next cron job would block {$would['blocked']}, unblock {$would['lifted']} and keep {$would['kept']}.\n";

        return $wrong || $problems !== [] ? 1 : 0;
    }

    /** Prints a line for each service, and returns whether one of them does not lead to a VM of its client. */
    private function printServices(array $services): bool
    {
        $palisade = new Palisade($this->config);
        $wrong = false;
        $matched = [];
        $print = static fn (...$cells) => vprintf("%-8s %-7s %-10s %-18s %s\n", array_map([self::class, 'printable'], $cells));
        $print('SERVICE', 'CLIENT', 'STATUS', 'NAMES', 'VM');
        foreach ($services as $service) {
            try {
                if ($service['vm'] === '') {
                    throw new PalisadeError('its field is empty', 404, 'vm_not_found', false);
                }
                $vm = $palisade->vm($service['vm'], $this->exactly($service));
                $matched[] = $service + ['found' => $vm['id']];
                $found = "{$vm['id']} ({$vm['name']}), " . ($vm['owner'] === '' ? 'without an owner' : "of account {$vm['owner']}");
            } catch (PalisadeError $e) {
                if (!in_array($e->problem, ['vm_not_found', 'ambiguous_name', 'other_owner'], true)) {
                    throw $e;
                }
                [$wrong, $found] = [true, 'WRONG: ' . $e->getMessage()];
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
                . 'are VMs), "field" (where staff keeps the VM of a service) and "by" (id, name or address)');
        }
        $services = $this->system->services(array_map('intval', $numbers), $field instanceof Closure ? null : $field, $id);
        $servers = is_array($prefixes) ? array_column($this->system->services(array_map('intval', $numbers), 'server', $id), 'vm', 'id') : [];
        foreach ($services as &$service) {
            $vm = trim((string) ($field instanceof Closure ? $field($service['id']) : $service['vm']));
            $server = $servers[$service['id']] ?? '';
            $prefix = is_array($prefixes) ? $prefixes[$server] ?? null : (string) $prefixes;
            if ($prefix === null && $vm !== '') { // a guess could block another customer, and leaving the service out would unblock it
                throw new PalisadeSetupError("nothing is blocked or unblocked until \"vm_prefix\" in config.php has the server \"$server\" "
                    . "of service {$service['id']}");
            }
            $service['vm'] = $vm === '' || $prefix === '' || strpos($vm, $prefix) === 0 ? $vm : $prefix . $vm;
        }

        return $services;
    }

    private function suspended(array $services): array
    {
        return array_filter($services, static fn (array $service): bool => $service['suspended']);
    }

    /** Leaves out the services whose field is empty. */
    private function withVM(array $services, bool $report = true): array
    {
        return array_filter($services, function (array $service) use ($report): bool {
            if ($service['vm'] === '' && $report) {
                $this->say("service {$service['id']} has no VM in its field, so nothing is done for it");
            }

            return $service['vm'] !== '';
        });
    }

    /** Returns the options with which the client finds the VM of a service, and no other. */
    private function exactly(array $service): array
    {
        return ['by' => $this->config['by'], 'owner' => $this->config['account_prefix'] . $service['client']];
    }

    private function send(array $services, bool $dryRun): array
    {
        $vms = array_map(fn (array $service): array => [$service['vm'], $this->exactly($service)['owner']], $services);

        return (new Palisade($this->config))->sync($vms, [
            'by' => $this->config['by'], 'kind' => $this->config['kind'], 'allow_lifting' => $this->config['allow_lifting'], 'dry_run' => $dryRun,
        ]);
    }

    /** Logs a failure, and returns whether there was none. */
    private function attempt(string $what, callable $do): bool
    {
        try {
            $do();

            return true;
        } catch (PalisadeSetupError $e) {
            $this->say($e->getMessage());
        } catch (Throwable $e) {
            $blocked = $e instanceof PalisadeError && $e->problem === 'not_cut_off';
            $this->say(($blocked ? '' : "$what failed, and the next cron job repeats it: ") . $e->getMessage());
        }

        return false;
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
