// Exemptions in words. The API's own description is English only.
import { language, t } from '../../lib/i18n.svelte';
import { kindName } from '../../lib/incidents';
import { reasonOf } from '../../lib/restriction';
import { nameOf, num, portText, short, visible } from '../../lib/text';
import { lastDay, withWeekday } from '../../lib/time';
import type { Exemption, ExemptionCause } from '../../lib/types';
import { who } from '../../lib/who';
import { exemptionTexts } from './texts';

export const subjectName = (e: Exemption): string => visible(e.vm_name || nameOf({ target: e.subject }), 60);

export function endText(e: Exemption): string {
  const day = e.ends_at && lastDay(e.ends_at, language.lang);
  if (e.ends_at) return withWeekday(e.ends_at, language.lang) + (day ? ` ${t().typedTime.lastDay(day)}` : '');
  return e.while_blocked ? exemptionTexts().whileBlocked : exemptionTexts().noEnd;
}

/** Completes the phrase "Exempt from". */
export function causeText({ source, from, kinds }: Exemption): string {
  const texts = exemptionTexts().causes;
  if (source === 'protection') return texts.protection;
  if (source === 'policy') return kinds?.length ? texts.incident(kinds.map(kindName).join(', ')) : texts.anyIncident;
  if (from.block) return texts.block(from.block);
  if (from.bans) return texts.bans;
  const parts = [source === 'do_not_block_until' ? texts.newBlocks : selection(from)];
  if (from.reason) parts.push(from.on || from.reason === 'manual' ? `· ${t().reasons[from.reason] ?? from.reason}` : reasonOf(from.reason));
  if (from.rate) parts.push(texts.upTo(`${num(from.rate, language.lang)} ${t().incidents.units[from.incident ?? ''] ?? ''}`));
  if (from.remote) parts.push(texts.towards(short(from.remote)));
  if (from.author) parts.push(from.author === 'policy:' ? texts.byPolicies : texts.by(who(from.author)));
  return parts.join(' ');
}

function selection({ incident, ports, direction = 'both', on }: ExemptionCause): string {
  const texts = exemptionTexts().causes;
  if (incident) return texts.incident(kindName(incident));
  if (ports?.length) return texts.ports(ports.map(portText).join(', '), t().directions[direction] ?? direction);
  if (!on) return texts.blocks;
  if (on.all_vms) return texts.limits;
  return on.list ? texts.list(on.list) : texts.on(nameOf({ target: on }));
}
