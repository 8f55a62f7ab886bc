// The kinds of incidents.
import type { Listed } from './types';

/** All kinds: first attacks on a VM, then abuse by one, then more traffic in a day or month than a threshold allows. */
export const attacks = ['reflection', 'syn_flood', 'fragments', 'icmp_flood', 'udp_flood', 'flood_in', 'volume_in'];
/** These and carpet bombing, whose threshold is not that of one VM. */
export const allAttacks = [...attacks, 'spread_in'];
export const abuses = [
  'mail',
  'guessing',
  'scan',
  'syn_flood_out',
  'udp_flood_out',
  'icmp_flood_out',
  'fragments_out',
  'reflection_out',
  'flood_out',
  'volume_out',
];
export const quotas = ['traffic_day', 'traffic_month', 'quota_near', 'quota_used'];
/** Kinds of cases: abuse that strangers have reported. They have no thresholds. */
export const reported = ['guessing', 'mail', 'scan', 'flood', 'phishing', 'malware', 'copyright', 'child_abuse', 'other'].map(
  (k) => `report_${k}`,
);

/** Whether an attack is behind a gate, and its node counts no flood at the VM. */
export const isHeldBack = (i: Pick<Listed, 'gate_effect'>) => i.gate_effect?.state === 'holds' || i.gate_effect?.state === 'paused';
