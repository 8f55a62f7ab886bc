<?php

require_once __DIR__ . '/Palisade.php';

/**
 * Declares the addresses of VMs that have none, so that they get a payment page. Where the billing system and the fleet disagree, either
 * can be wrong, so the conflict is reported and no value is replaced.
 */
final class PalisadeAddresses
{
    /** How long one run may write. The billing system's cron job waits for it. */
    private const MAX_SECONDS = 30;
    /** Each run finds the same conflicts again, and they must not flood the log. */
    private const MAX_LOGGED = 20;

    private array $config;
    /** @var array<array{service: int, vm: array, addresses: string[]}> */
    private array $changes = [];
    /** @var string[] */
    private array $conflicts = [];

    /**
     * Reads the fleet's VMs and compares. It changes nothing.
     *
     * @param array<array{id: int, vm: string, owner: string, new_owner: ?string, addresses: string[]}> $services
     */
    public function __construct(array $config, array $services)
    {
        $this->config = $config;
        $needed = array_flip(['id', 'revision', 'owner', 'addresses', 'declared', 'do_not_block_until']); // PHP's memory is limited
        $vms = $holders = $idsByName = $servicesOfVM = [];
        foreach ((new Palisade($config))->vms() as $vm) {
            if ($vm['state'] !== 'gone') {
                // The API's "addresses" include hints, which customers can write. The NICs do not.
                $vm['addresses'] = array_merge($vm['declared'], ...array_column($vm['nics'], 'addresses'));
                $vms[$vm['id']] = array_intersect_key($vm, $needed);
                $idsByName[$vm['name']][] = $vm['id'];
                foreach ($vm['addresses'] as $address) {
                    $holders[self::bits($address)]["VM {$vm['id']}"] = $vm['id'];
                }
            }
        }
        $claims = $holders;
        foreach ($services as $service) {
            $id = $this->idOfVM($service, $idsByName, $holders);
            if (isset($vms[$id])) {
                $servicesOfVM[$id][] = $service;
            }
            foreach (array_filter($service['addresses'], [self::class, 'assignable']) as $address) {
                $claims[self::bits($address)]["service {$service['id']}"] = $id;
            }
        }
        $claims = self::withOverlaps($claims);
        foreach ($servicesOfVM as $id => $named) {
            if (count($named) > 1) {
                $this->conflicts[] = 'services ' . implode(', ', array_column($named, 'id')) . " name the same VM $id";
            } else {
                $this->compare($named[0], $vms[$id], $claims);
            }
        }
    }

    /** Describes the changes and the conflicts, and returns whether there is a conflict. */
    public function preview(callable $say): bool
    {
        foreach ($this->changes as ['vm' => $vm, 'addresses' => $addresses]) {
            $say("would set the addresses of {$vm['id']} to " . implode(', ', $addresses));
        }
        foreach ($this->conflicts as $conflict) {
            $say("conflict: $conflict");
        }

        return $this->conflicts !== [];
    }

    /** Reports the conflicts and makes the changes. */
    public function apply(callable $say): void
    {
        foreach (array_slice($this->conflicts, 0, self::MAX_LOGGED) as $conflict) {
            $say("conflict: $conflict");
        }
        if (count($this->conflicts) > self::MAX_LOGGED) {
            $say('check.php lists all ' . count($this->conflicts) . ' conflicts');
        }
        $end = microtime(true) + self::MAX_SECONDS;
        $refused = 0;
        shuffle($this->changes); // or changes that are always refused could use up the time of every run
        foreach ($this->changes as $done => ['service' => $service, 'vm' => $vm, 'addresses' => $addresses]) {
            if (microtime(true) > $end) {
                $say('the next cron job sets the addresses of ' . (count($this->changes) - $done) . ' more VMs');

                return;
            }
            try {
                $palisade ??= new Palisade(['token' => $this->config['address_token']] + $this->config);
                $palisade->updateVM($vm, ['addresses' => $addresses]);
            } catch (PalisadeError $e) {
                if ($e->again) {
                    throw $e;
                }
                if ($e->status !== 412 && ++$refused <= self::MAX_LOGGED) { // 412: the VM has changed, and the next run compares again
                    $say("service $service: setting the addresses of VM {$vm['id']} was refused: " . $e->getMessage());
                }
            }
        }
    }

    /** Returns the id of the one VM that a service names, or ''. */
    private function idOfVM(array $service, array $idsByName, array $holders): string
    {
        if ($this->config['by'] === 'name') {
            $ids = $idsByName[$service['vm']] ?? [];

            return count($ids) === 1 ? $ids[0] : '';
        }

        return $this->config['by'] === 'id' ? $service['vm'] : $this->byAddress($service, $holders);
    }

    /** Returns the id of the one VM with the address that a service names, or ''. Any customer's network can have a private address. */
    private function byAddress(array $service, array $holders): string
    {
        $bits = self::bits($service['vm']);
        $public = filter_var($service['vm'], FILTER_VALIDATE_IP, FILTER_FLAG_NO_PRIV_RANGE | FILTER_FLAG_NO_RES_RANGE) !== false;
        if (!$public || self::within($bits, self::bits('100.64.0.0/10'))) {
            $this->conflicts[] = "service {$service['id']}: \"{$service['vm']}\" is not a public address";

            return '';
        }
        $ids = $holders[$bits] ?? [];
        if (count($ids) > 1) {
            $this->conflicts[] = "service {$service['id']}: " . count($ids) . " VMs have the address {$service['vm']}";
        }

        return count($ids) === 1 ? current($ids) : '';
    }

    private function compare(array $service, array $vm, array $claims): void
    {
        ['id' => $id, 'owner' => $owner] = $service;
        if (!in_array($vm['owner'], ['', $owner], true)) {
            $this->conflicts[] = "service $id: VM {$vm['id']} belongs to account \"{$vm['owner']}\", not to \"$owner\"";

            return;
        }
        if ($vm['owner'] === '' && !isset($service['new_owner'])) { // the fleet is not sure that it is the client's VM
            return;
        }
        $conflict = $this->addressConflict($service['addresses'], $vm, $claims);
        if ($conflict !== '') {
            $this->conflicts[] = "service $id: $conflict";
        } elseif ($vm['addresses'] === [] && $service['addresses'] !== []) {
            $this->changes[] = ['service' => $id, 'vm' => $vm, 'addresses' => array_values(array_unique($service['addresses']))];
        }
    }

    /** Returns why a VM neither has nor can get these addresses, or ''. */
    private function addressConflict(array $addresses, array $vm, array $claims): string
    {
        $present = array_map([self::class, 'bits'], $vm['addresses']);
        foreach ($addresses as $address) {
            $bits = self::bits($address);
            if (array_filter($present, static fn (string $network): bool => self::within($bits, $network)) !== []) {
                continue;
            }
            if (!self::assignable($address)) {
                return "\"$address\" is neither an address nor a network of up to /24 or /48";
            }
            $others = array_diff($claims[$bits], [$vm['id']]);
            if ($others !== []) {
                return "$address overlaps with an address of " . array_key_first($others);
            }
            if ($present !== []) {
                return "VM {$vm['id']} has addresses, but not $address. If they have changed, declare them with \"palisade vm set\"";
            }
        }

        return '';
    }

    /** Adds to the claims on each network those on the networks around it and inside it. In sorted order, a network precedes its parts. */
    private static function withOverlaps(array $claims): array
    {
        ksort($claims, SORT_STRING);
        $all = $claims;
        $around = [];
        foreach ($claims as $bits => $own) {
            $around = array_filter($around, static fn (string $network): bool => self::within($bits, $network));
            foreach ($around as $network) {
                $all[$network] += $own;
                $all[$bits] += $claims[$network];
            }
            $around[] = $bits;
        }

        return $all;
    }

    /** Whether a text is an address or a small network. A larger network is more likely the hoster's than that of one VM. */
    private static function assignable(string $text): bool
    {
        return preg_match('/^(4:.{24}|16:.{48})/', self::bits($text)) === 1;
    }

    private static function within(string $bits, string $network): bool
    {
        return $network !== '' && strpos($bits, $network) === 0;
    }

    /**
     * Returns the size of an address in bytes and the bits of its prefix: "4:00001010" for 10.0.0.0/8. It returns '' for other texts, also
     * for 192.0.2.7/24, which can mean the address or its network.
     */
    private static function bits(string $text): string
    {
        if (!preg_match('~^([^/]+)(?:/(\d{1,3}))?$~', $text, $parts) || filter_var($parts[1], FILTER_VALIDATE_IP) === false) {
            return '';
        }
        $bytes = unpack('C*', inet_pton($parts[1]));
        $bits = vsprintf(str_repeat('%08b', count($bytes)), $bytes);
        $length = (int) ($parts[2] ?? strlen($bits));

        return $length > strlen($bits) || strpos($bits, '1', $length) !== false ? '' : count($bytes) . ':' . substr($bits, 0, $length);
    }
}
