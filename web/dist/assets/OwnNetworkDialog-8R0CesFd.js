import"./index-PH2P55AO.js";import{N as t}from"./NetworkDialog-Do07TNSl.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
