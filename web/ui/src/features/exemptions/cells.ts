import { targetCells } from '../../lib/rowCells';
import type { Exemption } from '../../lib/types';
import { who } from '../../lib/who';
import type { Cells } from '../../lib/words';
import { causeText, endText } from './describe';
import { exemptionTexts } from './texts';

/** The words that the list shows for an exemption. */
export const exemptionCells = (e: Exemption): Cells => [
  ...targetCells(e.subject, e.vm_name),
  causeText(e),
  e.blocks && `${exemptionTexts().frees} ${e.blocks.join(', ')}`,
  e.still_applies && `${exemptionTexts().stillApplies} ${e.still_applies.join(', ')}`,
  endText(e),
  who(e.actor),
  e.note,
];
