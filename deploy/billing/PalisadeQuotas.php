<?php

require_once __DIR__ . '/Palisade.php';

/**
 * Gives each VM the quota of its product, and removes the quotas that it has set and that no service wants any more. It knows them by
 * their tags, which the fleet shows only to the token that has set them. Quotas of staff and of other billing systems have none.
 */
final class PalisadeQuotas
{
    private const TAG = 'module-service-';
    private const DEFAULTS = ['counts' => 'both', 'day' => 1, 'zone' => 'UTC', 'then' => 'bill'];

    private array $config;
    private Palisade $palisade;
    /** @var callable(string): void */
    private $say;

    public function __construct(array $config, callable $say)
    {
        $this->config = $config;
        $this->palisade = new Palisade($config);
        $this->say = $say;
    }

    /**
     * @param array<array{id: int, vm: string, owner: string, terms: ?array}> $services
     * @param bool $complete these are all services, so the quotas of any others are removed
     */
    public function sync(array $services, bool $complete): void
    {
        $quotas = $this->palisade->quotas();
        $tagged = array_filter($quotas, static fn (array $quota): bool => strpos($quota['tag'] ?? '', self::TAG) === 0);
        $unused = $tagged;
        $byTag = $wantedOn = [];
        foreach ($services as $service) {
            $tag = self::TAG . $service['id'];
            $byTag[$tag] = $service;
            $vm = $service['terms'] === null || $service['vm'] === '' ? null : $this->set($service, $tag, $quotas);
            if ($vm !== null) {
                $wantedOn[$tag] = $vm;
                unset($unused["vm:$vm"]);
            }
        }
        $unwanted = array_filter($unused, function (array $quota) use ($byTag, $wantedOn, $complete): bool {
            $service = $byTag[$quota['tag']] ?? null;
            if ($service === null) {
                return $complete;
            }

            return $service['terms'] === null || isset($wantedOn[$quota['tag']]) && $this->runs($quota['vm']);
        });
        if ($complete && count($unwanted) > max($this->config['allow_lifting'], count($tagged) / 2)) {
            ($this->say)(count($unwanted) . ' of ' . count($tagged) . ' quotas have no service that wants them. They are kept, because the '
                . 'database or config.php may be incomplete. To remove them, raise "allow_lifting"');

            return;
        }
        foreach ($unwanted as $quota) {
            $this->remove($quota);
        }
    }

    /**
     * Describes the quotas without a tag on VMs whose product has none. Staff or an earlier module may have set them.
     *
     * @param array<array{id: int, found: string, terms: ?array}> $services found: the id of the VM
     */
    public function foreign(array $services): iterable
    {
        $untagged = array_filter($this->palisade->quotas(), static fn (array $quota): bool => ($quota['tag'] ?? '') === '');
        foreach ($services as $service) {
            if ($service['terms'] === null && isset($untagged["vm:{$service['found']}"])) {
                yield "service {$service['id']}: its product has no quota, but its VM has one that this module does not remove. "
                    . "If it is left from an earlier product: palisade quota rm {$service['found']}";
            }
        }
    }

    /** Returns the id of the VM that has the service's quota, or null after a refusal. */
    private function set(array $service, string $tag, array $quotas): ?string
    {
        $options = ['by' => $this->config['by'], 'owner' => $service['owner']];
        try {
            $vm = $options['by'] === 'id' ? $service['vm'] : $this->palisade->vm($service['vm'], $options)['id'];
            $quota = $quotas["vm:$vm"] ?? [];
            if ($service['terms'] + self::DEFAULTS != ($quota['terms'] ?? []) || ($quota['tag'] ?? '') !== $tag) {
                $this->palisade->setQuota($vm, $service['terms'], ['by' => 'id', 'tag' => $tag] + $options);
            }

            return $vm;
        } catch (PalisadeError $e) {
            $this->report($e, "service {$service['id']} does not have the quota of its product");

            return null;
        }
    }

    /** A service's former VM that does not run may have been reinstalled. Its successor then needs the quota's usage and purchases. */
    private function runs(string $vm): bool
    {
        try {
            return $this->palisade->vm($vm, ['by' => 'id'])['state'] === 'running';
        } catch (PalisadeError $e) {
            $this->report($e, "the quota of $vm was not removed");

            return false;
        }
    }

    private function remove(array $quota): void
    {
        try {
            $this->palisade->removeQuota($quota['vm'], ['by' => 'id', 'revision' => $quota['revision']]);
        } catch (PalisadeError $e) {
            $this->report($e, "the quota of {$quota['vm']} was not removed");
        }
    }

    /** Logs a refusal. An outage ends the run instead, because each further request would wait as long. */
    private function report(PalisadeError $e, string $what): void
    {
        if ($e->again) {
            throw $e;
        }
        ($this->say)("$what: " . $e->getMessage());
    }
}
