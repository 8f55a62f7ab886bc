<?php

/**
 * Palisade beside the module of your panel, for WHMCS: includes/hooks/palisade.php.
 *
 * What WHMCS suspends is blocked in the network, and freed when it is paid. Each run of the cron job sends all services, which repairs
 * what was missed. A failure is in the activity log and never keeps WHMCS from its work.
 */

if (!defined('WHMCS')) {
    exit('This file belongs to WHMCS.');
}

(static function (): void {
    $after = static function (string $hook, callable $do): void {
        add_hook($hook, 1, static function (array $vars) use ($do): void {
            $params = $vars['params'] ?? [];
            if (!empty($params['addonId'])) { // an add-on, such as a backup, comes with the id of its service
                return;
            }
            try {
                require_once __DIR__ . '/../palisade/WhmcsServices.php';
                $do(PalisadeWhmcsServices::module(), (int) ($params['serviceid'] ?? 0), $params, $vars);
            } catch (Throwable $e) {
                logActivity('Palisade: its files in includes/palisade have an error: ' . $e->getMessage());
            }
        });
    };

    $after('AfterModuleSuspend', static function (PalisadeModule $module, int $service, array $params): void {
        $module->block($service, rtrim("WHMCS service $service: " . ($params['suspendreason'] ?? ''), ': '));
    });
    $after('AfterModuleUnsuspend', static fn (PalisadeModule $module, int $service) => $module->unblock($service, true));
    // A new service's VM may have the number or the address of a debtor's VM.
    $after('AfterModuleCreate', static fn (PalisadeModule $module, int $service) => $module->begin($service));
    $after('AfterModuleTerminate', static fn (PalisadeModule $module, int $service) => $module->end($service));
    $after('AfterModuleChangePackage', static fn (PalisadeModule $module, int $service) => $module->syncQuotas($service));

    $writeUsage = static fn (array $config, array $services): array => (new PalisadeWhmcsUsage($config))->write($services);
    $after('AfterCronJob', static function (PalisadeModule $module) use ($writeUsage): void {
        $module->sync();
        $module->writeUsage($writeUsage, false);
    });
    $after('DailyCronJob', static fn (PalisadeModule $module) => $module->writeUsage($writeUsage, true));
    // The panel's module may write its own figures in the task just before overage billing.
    $after('PreAutomationTask', static function (PalisadeModule $module, int $service, array $params, array $vars): void {
        if (($vars['task'] ?? null) instanceof WHMCS\Cron\Task\OverageBilling) {
            PalisadeWhmcsUsage::forgetBilled();
            $module->writeUsage(static fn (array $config, array $all): array => (new PalisadeWhmcsUsage($config))->write($all, true), true);
        }
    });
})();
