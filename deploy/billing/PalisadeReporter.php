<?php

require_once __DIR__ . '/Palisade.php';
require_once __DIR__ . '/PalisadeAddressFields.php';

/** Sends the states and the addresses of services to the fleet, which decides what to block. */
final class PalisadeReporter
{
    /** Says why a fleet takes no owners and addresses from services that are matched by name. */
    public const UNTRUSTED_NAMES = 'no owner or address is set while "by" is "name", because customers may be able to rename their VMs. '
        . 'If only your panel chooses the names, an admin can run "palisade billing trust-names TOKEN"';

    private array $config;
    /** @var callable(?int): array */
    private $read;
    /** @var callable(int): bool */
    private $exists;
    private PalisadeAddressFields $fields;

    /**
     * @param callable(?int): array $read returns all active and suspended services, or the one with an id in any state
     * @param callable(int): bool $exists whether a service exists, with any product
     */
    public function __construct(array $config, callable $read, callable $exists, PalisadeAddressFields $fields)
    {
        $this->config = $config;
        $this->read = $read;
        $this->exists = $exists;
        $this->fields = $fields;
    }

    /**
     * Reports one service. The event gives its state, because the billing system may store that only afterwards.
     *
     * @param bool $isNew also report its addresses, so that the last holder's blocks let go of them
     *
     * @return array|null the result of Palisade::reconcile(), or null if the service is not a VM
     */
    public function one(int $id, ?string $state, string $note = '', bool $isNew = false): ?array
    {
        $options = ['queried_at' => microtime(true)];
        $services = array_map(static fn (array $s): array => ['state' => $state ?? $s['state'], 'note' => $note] + $s, ($this->read)($id));
        if ($services === []) {
            return null;
        }
        $result = $this->send($services, $options);
        $result['warnings'] = preg_grep('/trust-names/', $result['warnings'] ?? [], PREG_GREP_INVERT); // check.php says that once

        return $isNew && $this->obstacleToAddresses($result) === '' ? $this->addAddresses($services, $options, $result) : $result;
    }

    /**
     * Reports all services. Ended ones accumulate for ever, so only those that the fleet misses are looked up.
     *
     * @return array[] the active and suspended services, and the result of Palisade::reconcile(), with the "addresses" that were sent
     */
    public function all(bool $dryRun): array
    {
        $options = ['queried_at' => microtime(true), 'complete' => true, 'dry_run' => $dryRun];
        $services = $lines = ($this->read)(null);
        if ($this->config['by'] === 'name' && !$this->trustsNames()) { // refusing a long list unread can look like a broken connection
            $options['set_owners'] = null;
        }
        $result = $this->send($services, $options);
        $ended = $vanished = [];
        foreach ($result['missing'] ?? [] as $id) {
            $found = ($this->read)((int) $id);
            if ($found === []) { // under another product, its payment would never be reported, so its block must not stay
                $vanished[] = ['id' => $id, 'owner' => '', 'vm' => '', 'state' => ($this->exists)((int) $id) ? 'unmanaged' : 'ended'];
            }
            array_push($ended, ...$found);
        }
        $incomplete = count($vanished) > max($this->config['allow_lifting'], count($services) + count($ended));
        if (!empty($result['missing'])) {
            $lines = array_merge($services, $ended, $incomplete ? [] : $vanished);
            $result = self::merge($result, $this->send($lines, $options));
        }
        $obstacle = $this->obstacleToAddresses($result);
        if ($obstacle === '') {
            $result = $this->addAddresses($lines, $options, $result);
        } elseif ($this->config['address_fields'] !== []) {
            $result['warnings'][] = $obstacle;
        }
        if ($incomplete) {
            $result['warnings'][] = count($vanished) . ' services have vanished, so the database or "products" in config.php may be '
                . 'incomplete. To end them, raise "allow_lifting"';
        }

        return [$services, $result];
    }

    /** Returns the later of two results, with the changes of both. */
    private static function merge(array $first, array $second): array
    {
        foreach (empty($second['dry_run']) ? ['results', 'still_blocked'] : [] as $key) {
            $second[$key] = array_merge($first[$key] ?? [], $second[$key] ?? []);
        }

        return $second;
    }

    private function trustsNames(): bool
    {
        try {
            $options = ['queried_at' => microtime(true), 'by' => 'name', 'dry_run' => true];

            return !empty((new Palisade($this->config))->reconcile([], $options)['trusts_names']);
        } catch (PalisadeError $e) {
            if ($e->again) {
                throw $e;
            }

            return false; // the report itself will say what is wrong
        }
    }

    /** Returns why no addresses are sent to the fleet that has given an answer, or ''. */
    private function obstacleToAddresses(array $result): string
    {
        if ($this->config['address_fields'] === []) {
            return '"address_fields" is empty';
        }

        return $this->config['by'] === 'name' && empty($result['trusts_names']) ? self::UNTRUSTED_NAMES : '';
    }

    /**
     * Repeats a report with the addresses. Its states are in force already, so no payment depends on this request.
     *
     * @param array $result the answer to the report without addresses
     */
    private function addAddresses(array $services, array $options, array $result): array
    {
        try {
            $live = array_filter($services, static fn (array $s): bool => in_array($s['state'], ['active', 'suspended'], true));
            [$addresses, $warnings] = $this->fields->read(array_column($live, 'id'));
            $result = ['addresses' => $addresses] + self::merge($result, $this->send($services, $options, $addresses));
        } catch (PalisadeSetupError $e) {
            $warnings = [$e->getMessage()];
        } catch (Throwable $e) {
            $warnings = ['reporting the addresses failed, and the next cron job repeats it: ' . $e->getMessage()];
        }

        return ['warnings' => array_merge($result['warnings'] ?? [], $warnings)] + $result;
    }

    /** @param array<int, string[]> $addresses by the number of the service */
    private function send(array $services, array $options, array $addresses = []): array
    {
        $options += array_intersect_key($this->config, array_flip(['by', 'kind', 'allow_lifting', 'keep_debtors_blocked']));
        $options += array_filter(['assumed_prefix' => $this->config['assumed_prefix'] ?? '']);
        $options += ['set_owners' => !empty($this->config['set_owners']) ? true : null]; // null is not sent
        $palisade = new Palisade($this->config + ['timeout' => 15 + count($services) / 500]);
        try {
            return $palisade->reconcile(self::lines($services, $addresses), $options);
        } catch (PalisadeError $e) {
            if ($e->status !== 422 || !$options['set_owners'] || strpos($e->getMessage(), 'set_owners') === false) {
                throw $e;
            }

            // The fleet does not trust this token's names. That is normal, and check.php explains it.
            return $this->send($services, ['set_owners' => null] + $options, $addresses);
        }
    }

    private static function lines(array $services, array $addresses): iterable
    {
        foreach ($services as $service) {
            yield ['client' => $service['owner'], 'addresses' => $addresses[$service['id']] ?? null] + $service;
        }
    }
}
