import { readonly } from '../../api/service.js';
import { session } from '../../api/session.js';
import { grantsOf, nameOfPrincipal } from '../../objects/principals.js';
import { access as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { canLeave } from './change.js';
import { Source } from './explain.jsx';
import { nameOfObject } from './place.js';

/**
 * Everybody who has access, and what gives it: this object, those above it, and the settings.
 * @param {{uri: string, all: import('../../objects/principals.js').Explained[], groups: {uri: string, members: string[]}[],
 *   onRemove: (grant: import('../../objects/principals.js').Reason) => void}} props
 */
export function Grants({ uri, all, groups, onRemove }) {
  const grants = grantsOf(all);
  const hidden = [...new Set(all.flatMap((one) => one.hidden ?? []))];
  const members = (who) => groups.find((group) => group.uri === who)?.members.length;
  const keeps = ({ as, permission }) => permission === 'write' && as === session.value?.user && !canLeave();
  return (
    <div>
      {grants.length > 0 && (
        <table class="plain">
          <thead>
            <tr>
              <th scope="col">{text.who}</th>
              <th scope="col">{text.may}</th>
              <th scope="col">{text.from}</th>
              <th scope="col">
                <span class="unseen">{text.change}</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {grants.map((grant) => (
              <tr key={grant.as + grant.permission + (grant.uri ?? grant.setting)}>
                <td title={grant.as}>
                  <bdi>{nameOfPrincipal(grant.as)}</bdi>
                  {members(grant.as) !== undefined && <span class="dim"> {text.members(members(grant.as))}</span>}
                </td>
                <td>{text.permissions[grant.permission] ?? grant.permission}</td>
                <td>
                  <Source {...grant} here={uri} />
                </td>
                <td>
                  {grant.uri === uri && !readonly.value && !keeps(grant) && (
                    <Button icon="close" kind="quiet small" only onClick={() => onRemove(grant)}>
                      {text.remove(nameOfPrincipal(grant.as), text.permissions[grant.permission])}
                    </Button>
                  )}
                  {keeps(grant) && grant.uri === uri && <span class="dim">{text.you}</span>}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {hidden.map((one) => (
        <p key={one} class="dim">
          {one === 'settings' ? text.settingsToo : text.alsoFrom(nameOfObject(one))}
        </p>
      ))}
      {all.some(({ more }) => more) && <p class="dim">{text.notAll}</p>}
    </div>
  );
}
