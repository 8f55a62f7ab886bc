import"./index-CbQGAMJH.js";import{N as t}from"./NetworkDialog-B61doQh1.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
