import { FormError } from '../../lib/api';
import { gatewayTexts } from './gatewayTexts';
import { invalidField, mailURL, type MailServer } from './mailServer';

/** Returns the URL of a mail server, or throws an error that names the field to correct. */
export function checkedURL(server: MailServer): string {
  const field = invalidField(server);
  if (field) throw new FormError(gatewayTexts().invalid[field], field);
  return mailURL(server);
}
